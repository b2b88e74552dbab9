// What has changed between two texts, line by line.
export interface DiffLine {
  mark: "+" | "-" | " ";
  text: string;
}

const CELLS_MAX = 250_000; // of the table of common lines: a ms or two
const CONTEXT = 3;

function commonHead(a: string[], b: string[]): number {
  let length = 0;
  while (length < a.length && length < b.length && a[length] === b[length]) length++;
  return length;
}

function linesOf(text: string): string[] {
  return text === "" ? [] : text.split("\n");
}

/** The lines of `before` and `after` in one list. Texts that differ in very many lines: all of the one, then all of the other. */
export function diffLines(before: string, after: string): DiffLine[] {
  const a = linesOf(before);
  const b = linesOf(after);
  const head = commonHead(a, b);
  const tail = commonHead(a.slice(head).reverse(), b.slice(head).reverse());
  const same = (lines: string[]): DiffLine[] => lines.map((text) => ({ mark: " ", text }));
  const middle = diffMiddle(a.slice(head, a.length - tail), b.slice(head, b.length - tail));
  return [...same(a.slice(0, head)), ...middle, ...same(a.slice(a.length - tail))];
}

function diffMiddle(a: string[], b: string[]): DiffLine[] {
  const width = b.length + 1;
  const lines: DiffLine[] = [];
  let i = 0;
  let j = 0;
  if (a.length * b.length <= CELLS_MAX) {
    // common[i][j]: the most lines that a from i on and b from j on have in common.
    const common = new Uint32Array((a.length + 1) * width);
    const at = (row: number, column: number): number => common[row * width + column] ?? 0;
    for (let row = a.length - 1; row >= 0; row--) {
      for (let column = b.length - 1; column >= 0; column--) {
        common[row * width + column] =
          a[row] === b[column] ? at(row + 1, column + 1) + 1 : Math.max(at(row + 1, column), at(row, column + 1));
      }
    }
    while (i < a.length && j < b.length) {
      if (a[i] === b[j]) {
        lines.push({ mark: " ", text: a[i++]! });
        j++;
      } else if (at(i + 1, j) >= at(i, j + 1)) lines.push({ mark: "-", text: a[i++]! });
      else lines.push({ mark: "+", text: b[j++]! });
    }
  }
  while (i < a.length) lines.push({ mark: "-", text: a[i++]! });
  while (j < b.length) lines.push({ mark: "+", text: b[j++]! });
  return lines;
}

/** Only the changes and some lines around them; null stands for lines that are left out. */
export function aroundChanges(lines: DiffLine[]): (DiffLine | null)[] {
  const near = new Set<number>();
  lines.forEach((line, i) => {
    if (line.mark === " ") return;
    for (let k = i - CONTEXT; k <= i + CONTEXT; k++) near.add(k);
  });
  const shown: (DiffLine | null)[] = [];
  lines.forEach((line, i) => {
    // A mark for what is left out takes a line, too.
    const isAlone = !near.has(i) && near.has(i - 1) && (near.has(i + 1) || i === lines.length - 1);
    if (near.has(i) || isAlone) shown.push(line);
    else if (shown.length === 0 || shown[shown.length - 1] !== null) shown.push(null);
  });
  return shown;
}
