"use strict";

const grouped = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

/** @param {number} value */
const count = (value) => grouped.format(value);

/**
 * A rate. There is none before the load began and after it ended.
 * @param {number | undefined} value
 */
const perSecond = (value) => value === undefined ? "–" : `${value < 10 ? Number(value.toPrecision(2)) : count(value)}/s`;

/**
 * A moment of the run, or a length of time.
 * @param {number} value in seconds
 * @param {number} [digits]
 */
const seconds = (value, digits = 1) => `${value.toFixed(digits)} s`;

/**
 * A latency, in three digits. There is none where nothing was acknowledged.
 * @param {number | null} us
 */
function latency(us) {
  if (!us) return "–";
  const [value, unit] = us < 1e3 ? [us, "µs"] : us < 1e6 ? [us / 1e3, "ms"] : [us / 1e6, "s"];
  return `${Number(value.toPrecision(3))} ${unit}`;
}
