"use strict";

const SIGNS = { PASS: "✓", FAIL: "✗", UNKNOWN: "?", INVALID: "!" };

/** @param {string} verdict */
const chip = (verdict) => element("span", `chip ${verdict}`, `${SIGNS[/** @type {keyof SIGNS} */ (verdict)] ?? "·"} ${verdict}`);

/** @param {any} check */
const nameOf = (check) => check.workload ? `${check.workload} (${check.checker})` : check.name;

/**
 * A table that scrolls by itself where the page is too narrow for it.
 * @param {string} caption
 * @param {string[]} columns those of numbers end in "#"
 * @param {(string | Node)[][]} rows
 */
function table(caption, columns, rows) {
  const classes = columns.map((column) => column.length > 1 && column.endsWith("#") ? "number" : "");
  const head = columns.map((column, index) => {
    const cell = element("th", classes[index], classes[index] ? column.slice(0, -1) : column);
    cell.setAttribute("scope", "col");
    return cell;
  });
  const body = rows.map((row) => element("tr", "", ...row.map((cell, index) => element("td", classes[index], cell))));
  const made = element("div", "scrolls", element("table", "", element("caption", "", caption),
    element("thead", "", element("tr", "", ...head)), element("tbody", "", ...body)));
  made.tabIndex = 0;
  return made;
}

/**
 * Everything that was judged, the worst first.
 * @param {any} result
 */
function verdicts(result) {
  const order = ["FAIL", "INVALID", "UNKNOWN", "PASS"];
  const checks = result.verdicts.concat(result.properties).sort((/** @type {any} */ one, /** @type {any} */ other) =>
    order.indexOf(one.verdict) - order.indexOf(other.verdict));
  /** @type {string[]} */
  const reasons = checks.map((/** @type {any} */ check) => check.verdict === "FAIL" ? `${check.anomaly || "violated"}, see above`
    : check.verdict === "PASS" || !check.explanation ? check.explanation : "see above").map((/** @type {string} */ reason, /** @type {number} */ index) =>
    checks[index].carried_over ? `${reason} (carried over from the run)`.trim() : reason);
  const columns = ["verdict", "check", "checked#", ...(reasons.some(Boolean) ? ["details"] : [])];
  return element("section", "verdicts", element("h2", "", "Verdicts"), checks.length
    ? table("All checks, the worst result first", columns, checks.map((/** @type {any} */ check, /** @type {number} */ index) => [
      chip(check.verdict), nameOf(check), `${count(check.checked)} ${check.unit}`,
      element("span", "explanation", reasons[index])].slice(0, columns.length)))
    : element("p", "quiet", "Nothing was checked."));
}

/**
 * A part that is made when it is opened.
 * @param {string} title
 * @param {() => Node} make
 */
function folded(title, make) {
  const made = element("details", "", element("summary", "", title));
  made.addEventListener("toggle", () => made.append(make()), { once: true });
  return made;
}

/** @param {Span[] | any[]} faults */
const faultsTable = (faults) => table("Faults", ["from#", "to#", "kind", "targets", "description"], faults.map((fault) => [
  seconds(fault.from_s, 3), fault.to_s === null ? "the end" : seconds(fault.to_s, 3), fault.kind, fault.members.join(", "), fault.text]));

/**
 * The numbers behind the plots.
 * @param {any} result
 * @param {Timeline} timeline
 */
function numbers(result, timeline) {
  const us = (/** @type {number | null} */ value) => value ? count(value) : "–";
  const parts = timeline.series.map((series) => folded(`${series.name}, second by second`, () => table(`${series.name}; latencies in µs`,
    ["until#", "acknowledged#", "failed#", "unknown#", "p50#", "p99#", "max#"], series.seconds.map((second) => [
      seconds(second.to_s), count(second.ok), count(second.fail), count(second.info), us(second.p50_us), us(second.p99_us), us(second.max_us)]))));
  if (result.recoveries.length) {
    parts.unshift(folded("Recoveries", () => table("From each heal to the first operation that succeeds", ["healed#", "served#", "took#"],
      result.recoveries.map((/** @type {any} */ one) => [seconds(one.healed_s, 3), one.served_s === null ? "–" : seconds(one.served_s, 3),
        one.served_s === null ? (one.interrupted ? "the next fault came first" : "no recovery") : seconds(one.served_s - one.healed_s, 3)]))));
  }
  if (result.leaders.length) {
    parts.unshift(folded("Cluster leaders", () => table("Cluster leaders", ["from#", "to#", "member"], timeline.leaders.map((span) => [
      seconds(span.from_s, 3), seconds(span.to_s, 3), span.text]))));
  }
  if (result.faults.length) parts.unshift(folded("Faults", () => faultsTable(result.faults)));
  parts.unshift(...timeline.service?.tables() ?? []);
  return parts.length ? [element("section", "numbers", element("h2", "", "Data"), ...parts)] : [];
}
