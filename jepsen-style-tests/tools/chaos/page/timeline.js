"use strict";

const ZOOM = 2;
const DRAG_PIXELS = 5;  // a shorter movement is a click
const SHADES_MAX = 100;  // more faults in view than this would shade the plots with stripes
const TICK_PIXELS = 70;
const TICKS_S = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200];

/**
 * Returns the checks that failed.
 * @param {any} result
 * @returns {any[]}
 */
const failures = (result) => result.verdicts.concat(result.properties).filter((/** @type {any} */ check) => check.verdict === "FAIL");

/**
 * Returns when a check failed, or null if the result does not say.
 * @param {any} check
 */
const timeOf = (check) => check.operations.length ? spanOf(check.operations) : check.at_s === null ? null : { from_s: check.at_s, to_s: check.at_s };

/**
 * The last moment of which the result tells something.
 * @param {any} result
 * @returns {number}
 */
function endOf(result) {
  const moments = [result.clients.map((/** @type {any} */ row) => row.at_s), result.leaders.map((/** @type {any} */ one) => one.to_s),
    result.faults.map((/** @type {any} */ one) => one.to_s), result.faults.map((/** @type {any} */ one) => one.from_s),
    failures(result).map((check) => timeOf(check)?.to_s)].flat();
  return moments.reduce((last, moment) => Math.max(last, moment ?? 0), result.seconds) || 1;
}

/**
 * Spans as lanes take them: each with a text, and an end.
 * @param {any[]} spans
 * @param {number} end_s of those that were never ended
 * @param {(span: any) => string} text
 * @returns {Span[]}
 */
const withText = (spans, end_s, text) => spans.map((span) => ({ from_s: span.from_s, to_s: span.to_s ?? end_s, text: text(span) }));

/**
 * How long they lasted, added up.
 * @param {{from_s: number, to_s: number | null}[]} spans
 * @param {number} end_s
 */
function lengthOf(spans, end_s) {
  const length = spans.reduce((sum, span) => sum + (span.to_s ?? end_s) - span.from_s, 0);
  return seconds(length, length < 10 ? 1 : 0);
}

/**
 * @template Item
 * @param {Item[]} items
 * @param {(item: Item) => string} key
 * @returns {Map<string, Item[]>} in the order in which keys appear
 */
function groups(items, key) {
  /** @type {Map<string, Item[]>} */
  const found = new Map();
  for (const item of items) {
    const group = found.get(key(item));
    if (group === undefined) found.set(key(item), [item]);
    else group.push(item);
  }
  return found;
}

/** Everything that happened, on one axis of time. A cursor reads all lanes at once; mouse and keyboard move it. */
class Timeline {
  /** @param {any} result */
  constructor(result) {
    this.end = endOf(result);
    this.from = 0;
    this.to = this.end;
    /** @type {number | null} */
    this.pointed = null;  // where the mouse is
    /** @type {number | null} */
    this.pinned = null;  // where it was clicked, or where keys have moved the cursor
    this.faults = withText(effective(result.faults), this.end, (fault) => fault.text || fault.kind);
    this.leaders = withText(result.leaders, this.end, (span) => span.member);
    this.service = result.service === null ? null : new Service(result, this.end);
    this.violations = failures(result).filter(timeOf);
    /** @type {(at_s: number | null) => void} */
    this.onPin = () => {};
    this.all = Series.together("all workloads", result.clients);
    this.chosen = this.all;
    this.series = [...groups(result.clients, (row) => row.workload)].map(([name, rows]) => new Series(name, rows));

    this.readout = element("p", "readout");
    this.axis = new Lane("", "axis", () => this.ticks().map((tick) => this.tick(tick)), () => "");
    this.backdrop = element("div", "backdrop");
    this.track = element("div", "track");
    this.cursor = element("div", "cursor");
    this.selection = element("div", "selection");
    this.track.append(this.selection, this.cursor);
    this.lanes = [this.axis];
    this.rows = element("div", "lanes", this.backdrop);
    this.addLanes(result);
    this.rows.append(this.track);
    this.whole = button("Whole run", () => this.reset());
    this.element = element("section", "timeline", element("h2", "", "Timeline"),
      element("div", "tools", button("Zoom in", () => this.scale(1 / ZOOM)), button("Zoom out", () => this.scale(ZOOM)), this.whole),
      element("div", "head", this.readout, this.axis.element), this.rows);
    this.listen();
  }

  /** @param {any} result */
  addLanes(result) {
    this.add("Violations", ...this.violations.map(violationLane));
    this.add("Service: leader (green), stale leader (red), faults (yellow), unexpected exits (✗)", ...this.service?.copyLanes() ?? []);
    this.add("Service: writes per second", ...this.service?.writeLanes() ?? []);

    const kinds = groups(result.faults, (fault) => fault.had_effect ? fault.kind : "without effect");
    const recoveries = result.recoveries.filter((/** @type {any} */ one) => !one.interrupted);
    this.add("Faults", ...[...kinds].map(([kind, faults]) => spanLane(kind, "fault",
      withText(faults, this.end, (fault) => fault.had_effect ? fault.members.join(" ") || fault.text : fault.kind),
      `${faults.length}, for ${lengthOf(faults, this.end)}`)),
    ...(recoveries.length ? [recoveryLane(recoveries)] : []));

    const overloaded = withText(result.overloaded, this.end, () => "overloaded");
    if (overloaded.length) this.add("Test machine", spanLane("CPU overloaded", "overload", overloaded, `for ${lengthOf(overloaded, this.end)}`));

    const led = groups(this.leaders, (span) => span.text);
    const members = new Set([...(led.size ? result.members : []), ...led.keys()]);
    this.add("Cluster leader", ...[...members].map((member) => {
      const spans = led.get(member) ?? [];
      return spanLane(member, "leader", spans, `led ${lengthOf(spans, this.end)}`, () => "leads");
    }));

    this.add("Resources", ...result.resources.filter((/** @type {any} */ one) => one.samples.length).map(resourceLane));

    if (!this.series.length) return;
    this.add("Acknowledged operations per second", ...this.series.map(rateLane));
    const chosen = () => this.chosen;
    this.add(this.chooser(), latencyLane(chosen), outcomeLane("failed", "fail", chosen), outcomeLane("unknown", "info", chosen));
  }

  /**
   * @param {string | Node} title
   * @param {...Lane} lanes
   */
  add(title, ...lanes) {
    if (!lanes.length) return;
    this.rows.append(element("h3", "", title), ...lanes.map((lane) => lane.element));
    this.lanes.push(...lanes);
  }

  /** Whose latencies and failures are shown. */
  chooser() {
    const select = /** @type {HTMLSelectElement} */ (element("select"));
    const choices = this.series.length > 1 ? [this.all, ...this.series] : this.series;
    select.append(...choices.map((series) => element("option", "", series === this.all ? "all workloads (latency: the slowest)" : series.name)));
    select.addEventListener("change", () => {
      this.chosen = choices[select.selectedIndex];
      this.draw();
    });
    this.chosen = choices[0];
    return element("label", "", "Latency, failed and unknown operations of ", select);
  }

  /** @param {number} at_s */
  place(at_s) {
    return (at_s - this.from) / (this.to - this.from);
  }

  ticks() {
    const length = this.to - this.from;
    const most = Math.max(2, this.axis.plot.clientWidth / TICK_PIXELS);
    const step = TICKS_S.find((candidate) => length / candidate <= most) ?? length;
    const first = Math.ceil(this.from / step);
    return Array.from({ length: Math.floor(this.to / step) - first + 1 }, (_, number) => (first + number) * step);
  }

  /** @param {number} at_s */
  tick(at_s) {
    const digits = this.to - this.from < 0.1 ? 3 : this.to - this.from < 5 ? 2 : Number.isInteger(at_s) ? 0 : 1;
    const made = element("span", "tick", seconds(at_s, digits));
    made.style.left = percent(this.place(at_s));
    return made;
  }

  draw() {
    for (const lane of this.lanes) lane.draw(this);
    const lines = this.ticks().map((tick) => {
      const line = element("div", "rule");
      line.style.left = percent(this.place(tick));
      return line;
    });
    const broken = joined(this.faults).filter((span) => span.to_s >= this.from && span.from_s <= this.to);
    this.backdrop.replaceChildren(...(broken.length > SHADES_MAX ? [] : broken).map((span) =>
      bar("broken", Math.max(0, this.place(span.from_s)), Math.min(1, this.place(span.to_s)))), ...lines,
    ...this.violations.filter((check) => check.at_s !== null).flatMap((check) => mark("moment", check.at_s, this)));
    this.show();
  }

  /** Reads all lanes where the cursor is. */
  show() {
    const at_s = this.pointed ?? this.pinned;
    for (const lane of this.lanes) lane.show(at_s);
    this.onPin(this.pinned);
    this.whole.toggleAttribute("disabled", this.from === 0 && this.to === this.end && this.pinned === null);
    this.cursor.hidden = at_s === null;
    this.cursor.style.left = percent(this.place(at_s ?? this.from));
    const said = at_s === null ? "" : this.tell(at_s);
    this.readout.replaceChildren(...(at_s === null
      ? [element("b", "", `Whole run, ${seconds(this.end, 0)}. `), element("span", "hint", "Hover or use the arrow keys to read values. Drag to zoom.")]
      : [element("b", "", `At ${this.moment(at_s)}: `), said]));
    this.track.setAttribute("aria-valuenow", (at_s ?? this.from).toFixed(2));
    this.track.setAttribute("aria-valuetext", at_s === null ? "the whole run" : `${this.moment(at_s)}: ${said}`);
  }

  /** @param {number} at_s */
  moment(at_s) {
    return seconds(at_s, this.to - this.from < 5 ? 3 : 1);
  }

  /**
   * What was so at a moment.
   * @param {number} at_s
   */
  tell(at_s) {
    const leader = spansAt(this.leaders, at_s).map((span) => span.text).join(" and ");
    const second = this.all.at(at_s);
    return [
      ...this.service?.tell(at_s) ?? [],
      ...(this.leaders.length ? [`${this.service ? "cluster " : ""}leader ${leader || "none"}`] : []),
      ...spansAt(this.faults, at_s).map((fault) => fault.text),
      ...(second ? [`${count(second.ok)} operations/s, p99 ${latency(second.p99_us)}`] : []),
    ].join(" · ");
  }

  /**
   * Shows a part of the run.
   * @param {number} from_s
   * @param {number} to_s
   */
  zoom(from_s, to_s) {
    const length = Math.min(this.end, Math.max(0.001, to_s - from_s));
    this.from = Math.max(0, Math.min(from_s, this.end - length));
    this.to = this.from + length;
    this.draw();
  }

  /**
   * Zooms in on an interval, puts the cursor at its end and scrolls to the timeline.
   * @param {{from_s: number, to_s: number}} span
   */
  reveal({ from_s, to_s }) {
    this.pinned = to_s;
    this.zoom(from_s - AROUND_S, to_s + AROUND_S);
    this.element.scrollIntoView({ behavior: "smooth" });
  }

  reset() {
    this.pinned = null;
    this.zoom(0, this.end);
  }

  /** @param {number} factor of the time that is shown */
  scale(factor) {
    const middle = this.pinned ?? (this.from + this.to) / 2;
    const half = factor * (this.to - this.from) / 2;
    this.zoom(middle - half, middle + half);
  }

  listen() {
    const at = (/** @type {PointerEvent} */ event) => {
      const { left, width } = this.track.getBoundingClientRect();
      const part = (event.clientX - left) / width;
      return part < 0 || part > 1 ? null : this.from + part * (this.to - this.from);
    };
    /** @type {{x: number, at_s: number} | null} */
    let start = null;
    this.rows.addEventListener("pointermove", (event) => {
      this.pointed = at(event);
      const drags = start !== null && this.pointed !== null && Math.abs(event.clientX - start.x) > DRAG_PIXELS;
      this.selection.hidden = !drags;
      if (start !== null && drags) {
        const [left, right] = [start.at_s, this.pointed ?? 0].map((moment) => this.place(moment)).sort((one, other) => one - other);
        this.selection.style.left = percent(left);
        this.selection.style.width = percent(right - left);
      }
      this.show();
    });
    this.rows.addEventListener("pointerleave", () => {
      this.pointed = start = null;
      this.selection.hidden = true;
      this.show();
    });
    this.rows.addEventListener("pointerdown", (event) => {
      const at_s = at(event);
      start = at_s === null || /** @type {Element} */ (event.target).closest("h3") ? null : { x: event.clientX, at_s };
    });
    this.rows.addEventListener("pointerup", (event) => {
      const [began, ended] = [start, at(event)];
      start = null;
      this.selection.hidden = true;
      if (began === null || ended === null) return;
      if (event.pointerType === "mouse" && Math.abs(event.clientX - began.x) > DRAG_PIXELS) {
        this.zoom(Math.min(began.at_s, ended), Math.max(began.at_s, ended));
      } else {
        this.pinned = ended;
        this.track.focus({ preventScroll: true });
        this.show();
      }
    });
    this.selection.hidden = true;
    addEventListener("resize", () => this.draw());
    this.listenToKeys();
  }

  /** To those who use the keyboard or a screen reader, the track is a slider. */
  listenToKeys() {
    for (const [name, value] of Object.entries({
      tabindex: "0", role: "slider", "aria-label": "Moment of the run", "aria-valuemin": "0", "aria-valuemax": this.end.toFixed(2),
    })) this.track.setAttribute(name, value);
    this.track.addEventListener("keydown", (event) => {
      if (event.ctrlKey || event.altKey || event.metaKey) return;
      const step = Math.min(1, (this.to - this.from) / 50);
      const now = this.pinned ?? this.from;
      /** @type {Record<string, number>} */
      const targets = {
        ArrowRight: now + step, ArrowUp: now + step, ArrowLeft: now - step, ArrowDown: now - step,
        PageUp: now + 10 * step, PageDown: now - 10 * step, Home: 0, End: this.end,
      };
      if (event.key in targets) {
        this.pinned = Math.max(0, Math.min(this.end, targets[event.key]));
        this.follow(this.pinned);
      } else if (event.key === "+" || event.key === "-") {
        this.scale(event.key === "+" ? 1 / ZOOM : ZOOM);
      } else if (event.key === "Escape") {
        this.reset();
      } else {
        return;
      }
      event.preventDefault();
    });
  }

  /**
   * Keeps a moment in view.
   * @param {number} at_s
   */
  follow(at_s) {
    const length = this.to - this.from;
    if (at_s < this.from) this.zoom(at_s, at_s + length);
    else if (at_s > this.to) this.zoom(at_s - length, at_s);
    else this.show();
  }
}

/**
 * The times in which any of the spans is in force.
 * @param {Span[]} spans
 */
function joined(spans) {
  /** @type {{from_s: number, to_s: number}[]} */
  const found = [];
  for (const { from_s, to_s } of [...spans].sort((one, other) => one.from_s - other.from_s)) {
    const last = found.at(-1);
    if (last !== undefined && from_s <= last.to_s) last.to_s = Math.max(last.to_s, to_s);
    else found.push({ from_s, to_s });
  }
  return found;
}
