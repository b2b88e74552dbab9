"use strict";

/**
 * @typedef {{process: string, called_s: number, returned_s: number | null, outcome: string, text: string}} Operation
 */

const SAID = { ok: "succeeded", fail: "failed", info: "unknown" };
const OPERATION_PIXELS = 30;
const NARROWEST = 0.05;  // part of the width in which a bar can still be seen and told from its neighbours
const AFTERWARDS = 0.2;  // part of the width for operations that never returned, and for the text of the last one
const AROUND_S = 5;
const SHARED_MIN = 20;  // characters
const EXPLANATION_SHORT = 300;

/**
 * From the first call to the last return.
 * @param {Operation[]} operations
 */
const spanOf = (operations) => ({
  from_s: Math.min(...operations.map((operation) => operation.called_s)),
  to_s: Math.max(...operations.map((operation) => operation.returned_s ?? operation.called_s)),
});

/**
 * Where moments lie from left (0) to right (1). Where true lengths would hide an operation, only their order is kept: a gap
 * that is ten times as long gets one unit more.
 * @param {Operation[]} operations
 */
function stretched(operations) {
  const moments = [...new Set(operations.flatMap((operation) => [operation.called_s, operation.returned_s ?? operation.called_s]))]
    .sort((one, other) => one - other);
  const gaps = moments.slice(1).map((moment, number) => moment - moments[number]);
  const whole = gaps.reduce((sum, gap) => sum + gap, 0);
  const least = gaps.reduce((least, gap) => Math.min(least, gap), Infinity);
  const isTrue = gaps.every((gap) => gap >= NARROWEST * whole);
  const lengths = isTrue ? gaps : gaps.map((gap) => 1 + Math.log10(gap / least));
  const unit = (1 - AFTERWARDS) / (lengths.reduce((sum, length) => sum + length, 0) || 1);
  const places = new Map([[moments[0], 0]]);
  lengths.reduce((sum, length, number) => {
    places.set(moments[number + 1], (sum + length) * unit);
    return sum + length;
  }, 0);
  return { isTrue, place: (/** @type {number} */ moment) => places.get(moment) ?? 0 };
}

/**
 * What bars say. A long beginning that all texts share, such as the key, is left out.
 * @param {Operation[]} operations
 */
function labels(operations) {
  const texts = operations.map((operation) => operation.text);
  let shared = texts.length > 1 ? texts[0] : "";
  while (!texts.every((text) => text.startsWith(shared))) shared = shared.slice(0, -1);
  const words = shared.lastIndexOf(" ") + 1;
  return texts.map((text) => text.slice(words > SHARED_MIN ? words : 0));
}

/**
 * A bar, with its number and text where there is room for them before the next one.
 * @param {Operation & {number: number, row: number, label: string}} operation
 * @param {number} left
 * @param {number} right
 * @param {number} next
 */
function operationBar(operation, left, right, next) {
  const body = element("i", operation.outcome);
  body.style.width = percent((right - left) / (next - left));
  const made = element("div", "operation", body, element("b", "", String(operation.number)), element("span", "", operation.label));
  made.style.left = percent(left);
  made.style.width = percent(next - left);
  made.style.top = `${operation.row * OPERATION_PIXELS + 4}px`;
  made.title = `${operation.number}. ${operation.text}`;
  return made;
}

/**
 * Operations in space and time: a row for each process, a bar from call to return. Bars carry the numbers of the table below.
 * @param {Operation[]} operations in the order of their calls
 */
function diagram(operations) {
  const { isTrue, place } = stretched(operations);
  const said = labels(operations);
  const numbered = operations.map((operation, index) => ({ ...operation, number: index + 1, label: said[index],
    from_s: operation.called_s, to_s: operation.returned_s ?? Infinity }));
  const rows = [...groups(numbered, (operation) => operation.process)].map(([process, own]) => {
    const { placed, rows } = packed(own);
    const bars = placed.map((operation) => {
      const next = placed.find((other) => other.row === operation.row && other.from_s > operation.from_s);
      return operationBar(operation, place(operation.called_s), operation.returned_s === null ? 1 : place(operation.returned_s),
        next === undefined ? 1 : place(next.called_s));
    });
    const plot = element("div", "plot", ...bars);
    plot.style.height = `${rows * OPERATION_PIXELS}px`;
    return element("div", "lane", element("div", "name", process), plot);
  });
  const made = element("div", "diagram", ...rows, element("p", "quiet", isTrue
    ? "From call to return; time runs to the right, true to scale."
    : "From call to return; time runs to the right. The order is exact, lengths are not."));
  made.setAttribute("aria-hidden", "true");  // the table says the same
  return made;
}

/** @param {Operation[]} operations */
function operationsTable(operations) {
  return table("Evidence", ["#", "process", "operation", "outcome", "called#", "took#"],
    operations.map((operation, number) => [String(number + 1), operation.process, element("code", "", operation.text),
      SAID[/** @type {keyof SAID} */ (operation.outcome)] ?? operation.outcome, seconds(operation.called_s, 4),
      operation.returned_s === null ? "no answer" : latency(1e6 * (operation.returned_s - operation.called_s))]));
}

/**
 * Lists the faults in force during an interval, or else the last one before it.
 * @param {Span[]} faults
 * @param {{from_s: number, to_s: number}} span
 */
function faultsDuring(faults, { from_s, to_s }) {
  const say = (/** @type {Span} */ fault) => `${fault.text} (${seconds(fault.from_s)} to ${seconds(fault.to_s)})`;
  const active = faults.filter((fault) => fault.from_s <= to_s && fault.to_s >= from_s);
  if (active.length) return `Faults at that time: ${active.map(say).join("; ")}. `;
  const last = faults.filter((fault) => fault.to_s < from_s).sort((one, other) => one.to_s - other.to_s).at(-1);
  return `No fault was active at that time. ${last ? `The last one before it: ${say(last)}. ` : ""}`;
}

/**
 * One check that failed, with its evidence.
 * @param {any} check
 * @param {Timeline} timeline
 */
function violation(check, timeline) {
  const title = check.workload ? `${check.workload} violates ${check.checker}` : `Violated: ${check.name}`;
  const made = element("section", "violation", element("h2", "", title, ...(check.anomaly ? [element("em", "", check.anomaly)] : [])));
  const explanation = element("p", "explanation", check.explanation);
  const isLong = check.operations.length > 0 && check.explanation.length > EXPLANATION_SHORT;
  if (check.explanation && !isLong) made.append(explanation);
  const operations = [...check.operations].sort((one, other) => one.called_s - other.called_s);
  if (operations.length) made.append(diagram(operations), operationsTable(operations));
  if (check.events.length) {
    made.append(table("Evidence", ["time#", "event"], check.events.map((/** @type {any} */ event) =>
      [event.at_s === null ? "" : seconds(event.at_s, 3), element("code", "", event.text)])));
  }
  const span = timeOf(check);
  if (span !== null) made.append(element("p", "", faultsDuring(timeline.faults, span), button("Show in the timeline", () => timeline.reveal(span))));
  if (check.at_s !== null) made.append(...timeline.service?.outputAround(check) ?? []);
  if (isLong) made.append(folded("The checker's full output", () => explanation));
  return made;
}

/**
 * The checks that neither passed nor failed, each with the reason.
 * @param {any} result
 */
function undecided(result) {
  const checks = result.verdicts.concat(result.properties).filter((/** @type {any} */ check) => !["PASS", "FAIL"].includes(check.verdict));
  return checks.length ? [element("section", "undecided", element("h2", "", "Checks that could not be decided"),
    ...checks.flatMap((/** @type {any} */ check) => [element("h3", "", chip(check.verdict), " ", nameOf(check)),
      element("p", "explanation", check.explanation || "Nothing was checked.")]))] : [];
}
