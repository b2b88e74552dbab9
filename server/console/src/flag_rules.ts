// Puts a targeting rule into words. It only describes the rule: the member evaluates it. These functions need no page.

const INFIX = new Set(["and", "or", "==", "!=", "===", "!==", "<", "<=", ">", ">=", "+", "-", "*", "/", "%", "in", "starts_with", "ends_with"]);
const LIST_ITEMS_MAX = 5;
const LENGTH_MAX = 160;

/** Returns the operator and the arguments, or null for a plain value. */
function operationOf(rule: unknown): [string, unknown[]] | null {
  const members = typeof rule === "object" && rule !== null && !Array.isArray(rule) ? Object.entries(rule) : [];
  if (members.length !== 1) return null;
  const [operator, given] = members[0]!;
  return [operator, Array.isArray(given) ? given : [given]];
}

function showList(items: unknown[]): string {
  const more = items.length > LIST_ITEMS_MAX ? [`${items.length - LIST_ITEMS_MAX} more`] : [];
  return `[${[...items.slice(0, LIST_ITEMS_MAX).map(showOperand), ...more].join(", ")}]`;
}

const BRANCHING = ["if", "?:", "fractional"];

function showWithin(rule: unknown, bracketed: string[]): string {
  return bracketed.includes(operationOf(rule)?.[0] ?? "") ? `(${showRule(rule)})` : showRule(rule);
}

const showCondition = (rule: unknown): string => showWithin(rule, [...BRANCHING, "and", "or"]);
const showOperand = (rule: unknown): string => showWithin(rule, [...BRANCHING, ...INFIX, "sem_ver", "!"]);

/** A string is the name of a variant here, and null stands for the default one. */
function showOutcome(rule: unknown): string {
  return typeof rule === "string" ? rule : rule === null ? "the default" : showWithin(rule, BRANCHING);
}

function showBranches(parts: unknown[]): string {
  const branches: string[] = [];
  for (let at = 0; at < parts.length; at += 2) {
    branches.push(at + 1 < parts.length ? `if ${showWithin(parts[at], BRANCHING)} then ${showOutcome(parts[at + 1])}` : showOutcome(parts[at]));
  }
  return branches.join(", else ");
}

function showSplit(parts: unknown[]): string {
  const shares = parts.filter((part): part is unknown[] => Array.isArray(part)).map(([variant, weight = 1]) => ({ variant, weight }));
  const total = shares.reduce((sum, { weight }) => sum + (typeof weight === "number" ? weight : Number.NaN), 0);
  const showShare = (weight: unknown): string => (total > 0 ? `${Number(((100 * Number(weight)) / total).toPrecision(4))}\u00a0%` : `with weight ${showOperand(weight)}`);
  const split = shares.map(({ variant, weight }) => `${showOutcome(variant)} ${showShare(weight)}`).join(", ");
  return Array.isArray(parts[0]) ? split : `by ${showOperand(parts[0])}: ${split}`;
}

function showRule(rule: unknown): string {
  const operation = operationOf(rule);
  if (operation === null) return Array.isArray(rule) ? showList(rule) : (JSON.stringify(rule) ?? "");
  const [operator, parts] = operation;
  const [first, second, third] = parts;
  if ((operator === "var" || operator === "$ref") && parts.length === 1 && typeof first === "string") return first || "item";
  if (operator === "if" || operator === "?:") return showBranches(parts);
  if (operator === "fractional") return showSplit(parts);
  if (operator === "sem_ver" && typeof second === "string") return `${showOperand(first)} ${second} ${showOperand(third)}`;
  if (operator === "!") return `not ${showOperand(first)}`;
  if (operator === "and" || operator === "or") return parts.map(showCondition).join(` ${operator} `);
  if (INFIX.has(operator) && parts.length > 1) return parts.map(showOperand).join(` ${operator.replace("_", " ")} `);
  return `${operator}(${parts.map(showRule).join(", ")})`;
}

/** Cuts a long text, between two characters. */
export function shortened(text: string, length = LENGTH_MAX): string {
  const start = [...text.slice(0, 2 * length + 2)];
  return start.length > length ? `${start.slice(0, length - 1).join("")}…` : text;
}

/** Returns the short form of a rule that is given as JSON: `if country in ["de", "fr"] then on`. */
export function showTargeting(json: string): string {
  return shortened(showRule(JSON.parse(json)));
}
