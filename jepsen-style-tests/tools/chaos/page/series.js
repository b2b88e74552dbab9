"use strict";

/**
 * What a workload did in one second, or in less where the next row came early.
 * @typedef {{from_s: number, to_s: number, ok: number, fail: number, info: number,
 *            p50_us: number | null, p99_us: number | null, max_us: number | null}} Second
 * @typedef {"ok" | "fail" | "info" | "p50_us" | "p99_us" | "max_us"} Field
 */

/** The seconds of one workload, or of several together, in order. */
class Series {
  /**
   * @param {string} name
   * @param {any[]} rows as in the result
   */
  constructor(name, rows) {
    this.name = name;
    let end = -Infinity;
    /** @type {Second[]} */
    this.seconds = [...rows].sort((one, other) => one.at_s - other.at_s).map((row) => {
      const follows = row.at_s - end < 1.5;
      const second = { ...row, from_s: follows ? end : Math.max(0, row.at_s - 1), to_s: row.at_s };
      end = row.at_s;
      return second;
    });
  }

  /**
   * Counts are summed. Latencies are those of the slowest workload, because percentiles cannot be summed.
   * @param {string} name
   * @param {any[]} rows of several workloads, which count their seconds at about the same time
   */
  static together(name, rows) {
    const first = rows.reduce((least, row) => Math.min(least, row.at_s), Infinity);
    /** @type {Map<number, any>} */
    const sums = new Map();
    for (const row of rows) {
      const second = Math.round(row.at_s - first);
      const sum = sums.get(second);
      if (sum === undefined) {
        sums.set(second, { ...row });
        continue;
      }
      for (const field of ["ok", "fail", "info"]) sum[field] += row[field];
      for (const field of ["at_s", "p50_us", "p99_us", "max_us"]) sum[field] = Math.max(sum[field], row[field]);
    }
    return new Series(name, [...sums.values()]);
  }

  /** @param {number} at_s */
  at(at_s) {
    return this.seconds.find((second) => second.from_s <= at_s && at_s < second.to_s);
  }

  /** @param {Field} field */
  highest(field) {
    return this.seconds.reduce((most, second) => Math.max(most, second[field] ?? 0), 0);
  }

  /** @param {Field} field */
  sum(field) {
    return this.seconds.reduce((sum, second) => sum + (second[field] ?? 0), 0);
  }

  /** Acknowledged operations a second. */
  rate() {
    const length = this.seconds.reduce((sum, second) => sum + second.to_s - second.from_s, 0);
    return this.sum("ok") / (length || 1);
  }

  /**
   * The outline of one field, a step for each second. Seconds without a value, or that are missing, leave a gap.
   * @param {Field} field
   * @param {View} view
   * @param {(value: number) => number} height of a value: 0 is the top of the plot, 100 its bottom
   * @param {boolean} filled down to the bottom
   */
  outline(field, view, height, filled) {
    const path = [];
    let end = -1;  // of the last step, while the line goes on
    for (const second of this.seconds) {
      const value = second[field];
      if (!value || second.to_s < view.from || second.from_s > view.to) continue;
      const [left, y] = [1000 * view.place(second.from_s), height(value).toFixed(1)];
      if (second.from_s === end) {
        path.push(`V${y}`);
      } else {
        path.push(filled ? `${path.length ? "V100" : ""}M${left.toFixed(1)} 100V${y}` : `M${left.toFixed(1)} ${y}`);
      }
      path.push(`H${(1000 * view.place(second.to_s)).toFixed(1)}`);
      end = second.to_s;
    }
    return path.join("") + (filled && path.length ? "V100" : "");
  }
}
