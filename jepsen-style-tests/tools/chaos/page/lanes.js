"use strict";

/**
 * @typedef {{from_s: number, to_s: number, text: string}} Span
 * @typedef {{from: number, to: number, place: (at_s: number) => number}} View the part of the run that is shown
 */

const ROW_PIXELS = 18;

/** A row of the timeline: its name, its plot, and what it reads where the cursor stands. */
class Lane {
  /**
   * @param {string} name
   * @param {string} className
   * @param {(view: View) => Node[]} draw what its plot shows
   * @param {(at_s: number | null) => string | Node[]} read what it says of a moment, or of the whole run
   */
  constructor(name, className, draw, read) {
    this.plot = element("div", "plot");
    this.plot.setAttribute("aria-hidden", "true");  // the tables have its numbers
    this.value = element("div", "value");
    const label = element("div", "name", name);
    label.title = name;
    this.element = element("div", `lane ${className}`, label, this.plot, this.value);
    this.drawn = draw;
    this.read = read;
  }

  /** @param {View} view */
  draw(view) {
    this.plot.replaceChildren(...this.drawn(view));
  }

  /** @param {number | null} at_s */
  show(at_s) {
    const said = this.read(at_s);
    this.value.replaceChildren(...(typeof said === "string" ? [said] : said));
  }
}

/**
 * @template {{from_s: number, to_s: number}} Some
 * @param {Some[]} spans
 * @param {number} at_s
 */
const spansAt = (spans, at_s) => spans.filter((span) => span.from_s <= at_s && at_s < span.to_s);

/**
 * Bars from beginning to end, in rows where they overlap.
 * @param {string} name
 * @param {string} className
 * @param {Span[]} spans
 * @param {string} whole what it says of the whole run
 * @param {(span: Span) => string} [now] what it says of a span where the cursor is
 */
function spanLane(name, className, spans, whole, now = (span) => span.text) {
  const { placed, rows } = packed(spans);
  const lane = new Lane(name, className, (view) => placed
    .filter((span) => span.to_s >= view.from && span.from_s <= view.to)
    .map((span) => {
      const made = bar("", Math.max(0, view.place(span.from_s)), Math.min(1, view.place(span.to_s)), span.text);
      made.style.top = `${span.row * ROW_PIXELS + 2}px`;
      return made;
    }), (at_s) => at_s === null ? whole : spansAt(spans, at_s).map(now).join(", "));
  lane.plot.style.height = `${rows * ROW_PIXELS}px`;
  return lane;
}

/**
 * Shows when a check failed.
 * @param {any} check
 */
function violationLane(check) {
  const name = check.workload ?? check.name;
  if (check.operations.length) return spanLane(name, "violation", [{ ...spanOf(check.operations), text: check.anomaly }], check.anomaly);
  return new Lane(name, "violation", (view) => mark("sign", check.at_s, view, "▼"), () => `at ${seconds(check.at_s)}`);
}

/**
 * Acknowledged operations a second of one workload, on a scale of its own.
 * @param {Series} series
 */
function rateLane(series) {
  const most = series.highest("ok") || 1;
  return new Lane(series.name, "rate",
    (view) => [drawing({ className: "area", path: series.outline("ok", view, (value) => 100 - 94 * value / most, true) })],
    (at_s) => at_s === null ? `mean ${perSecond(series.rate())}` : perSecond(series.at(at_s)?.ok));
}

/**
 * Plots a measurement on a scale from zero. The highest 2 % of the samples are clipped, so that a spike does not flatten the others.
 * @param {{name: string, unit: string, samples: [number, number][]}} resource
 */
function resourceLane({ name, unit, samples }) {
  const sorted = samples.map(([, value]) => value).sort((one, other) => one - other);
  const top = sorted[Math.floor(0.98 * sorted.length)] || 1;
  const say = (/** @type {number | undefined} */ value) => value === undefined ? "–" : `${count(value)} ${unit}`;
  return new Lane(name, "resource", (view) => {
    const x = (/** @type {number} */ at_s) => (1000 * Math.max(0, Math.min(1, view.place(at_s)))).toFixed(1);
    const steps = samples.map(([at_s, value]) => `H${x(at_s)}V${(100 - 94 * Math.min(1, value / top)).toFixed(1)}`);
    return [drawing({ className: "area", path: `M${x(samples[0][0])} 100${steps.join("")}V100` })];
  }, (at_s) => at_s === null ? `median ${say(sorted[sorted.length >> 1])}` : say(samples.filter(([sampled_s]) => sampled_s <= at_s).at(-1)?.[1]));
}

/**
 * Operations a second that ended in another way.
 * @param {string} name
 * @param {"fail" | "info"} field
 * @param {() => Series} chosen
 */
function outcomeLane(name, field, chosen) {
  return new Lane(name, field, (view) => {
    const most = chosen().highest(field) || 1;
    return [drawing({ className: "area", path: chosen().outline(field, view, (value) => 100 - 94 * value / most, true) })];
  }, (at_s) => at_s === null ? `${count(chosen().sum(field))} under load` : perSecond(chosen().at(at_s)?.[field]));
}

/**
 * Median, 99th percentile and maximum, on a logarithmic scale.
 * @param {() => Series} chosen
 */
function latencyLane(chosen) {
  /** @type {[Field, string][]} */
  const lines = [["max_us", "max"], ["p99_us", "p99"], ["p50_us", "p50"]];
  return new Lane("", "latency", (view) => {
    const series = chosen();
    const values = series.seconds.flatMap((second) => second.p50_us || []);
    const low = Math.floor(Math.log10(values.reduce((least, value) => Math.min(least, value), Infinity)));
    const high = Math.ceil(Math.log10(series.highest("max_us")));
    if (!Number.isFinite(low + high)) return [element("p", "quiet", "Nothing was acknowledged.")];
    const height = (/** @type {number} */ us) => 100 - 100 * (Math.log10(us) - low) / Math.max(1, high - low);
    const grid = [];
    for (let power = low; power <= Math.max(high, low + 1); ++power) {
      const line = element("div", "grid", element("span", "", latency(10 ** power)));
      line.style.top = `${height(10 ** power)}%`;
      grid.push(line);
    }
    return [...grid, drawing(...lines.map(([field]) => ({ className: `line ${field}`, path: series.outline(field, view, height, false) })))];
  }, (at_s) => {
    const series = chosen();
    const second = at_s === null ? undefined : series.at(at_s);
    return lines.map(([field, name]) => element("div", field, element("i"), name,
      element("b", "", at_s === null ? `≤ ${latency(series.highest(field))}` : latency(second?.[field] ?? null))));
  });
}

/**
 * How long service took to return after each heal, as the height of a line.
 * @param {{healed_s: number, served_s: number | null}[]} recoveries
 */
function recoveryLane(recoveries) {
  const took = (/** @type {typeof recoveries[0]} */ one) => one.served_s === null ? Infinity : one.served_s - one.healed_s;
  const say = (/** @type {number} */ length) => length === Infinity ? "no recovery" : seconds(length, 3);
  const slowest = recoveries.reduce((most, one) => Math.max(most, took(one)), 0);
  const scale = recoveries.reduce((most, one) => Number.isFinite(took(one)) ? Math.max(most, took(one)) : most, 1e-9);
  return new Lane("recovery time", "recovery", (view) => recoveries
    .filter((one) => one.healed_s >= view.from && one.healed_s <= view.to)
    .map((one) => {
      const stem = element("div", Number.isFinite(took(one)) ? "stem" : "stem never");
      stem.style.left = percent(view.place(one.healed_s));
      stem.style.height = percent(Math.max(0.1, Math.min(1, took(one) / scale)));
      return stem;
    }), (at_s) => {
    if (at_s === null) return slowest === Infinity ? "no recovery" : `≤ ${say(slowest)}`;
    const last = recoveries.filter((one) => one.healed_s <= at_s).at(-1);
    return last === undefined ? "" : `after ${say(took(last))}`;
  });
}
