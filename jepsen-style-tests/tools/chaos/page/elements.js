"use strict";

/**
 * Makes an element. Strings among the children become text, never markup.
 * @param {string} name
 * @param {string} [className]
 * @param {...(Node | string)} children
 * @returns {HTMLElement}
 */
function element(name, className = "", ...children) {
  const made = document.createElement(name);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

/**
 * A button that does something on a click.
 * @param {string} text
 * @param {() => void} act
 */
function button(text, act) {
  const made = element("button", "", text);
  made.setAttribute("type", "button");
  made.addEventListener("click", act);
  return made;
}

/** @param {number} part of the whole */
const percent = (part) => `${(100 * part).toFixed(3)}%`;

/**
 * Lines and areas that fill their place: 1000 units wide, 100 high, whatever that measures on the screen.
 * @param {...{className: string, path: string}} shapes
 */
function drawing(...shapes) {
  const space = "http://www.w3.org/2000/svg";
  const svg = document.createElementNS(space, "svg");
  svg.setAttribute("viewBox", "0 0 1000 100");
  svg.setAttribute("preserveAspectRatio", "none");
  svg.setAttribute("aria-hidden", "true");
  for (const { className, path } of shapes) {
    const shape = document.createElementNS(space, "path");
    shape.setAttribute("class", className);
    shape.setAttribute("d", path);
    svg.append(shape);
  }
  return svg;
}

/**
 * A bar between two parts of its row's width. Its text shows only where there is room for all of it.
 * @param {string} className
 * @param {number} left
 * @param {number} right
 * @param {string} [text]
 */
function bar(className, left, right, text = "") {
  const made = element("div", `bar ${className}`, element("span", "strut"), element("span", "", text));
  made.style.left = percent(left);
  made.style.width = percent(right - left);
  return made;
}

/**
 * Returns a marker at a moment, or nothing if the moment is out of view.
 * @param {string} className
 * @param {number} at_s
 * @param {View} view
 * @param {string} [text]
 */
function mark(className, at_s, view, text = "") {
  if (at_s < view.from || at_s > view.to) return [];
  const made = element("div", className, text);
  made.style.left = percent(view.place(at_s));
  return [made];
}

/**
 * Gives each span the first row in which none overlaps it: `row`, from 0.
 * @template {{from_s: number, to_s: number}} Span
 * @param {Span[]} spans
 * @returns {{placed: (Span & {row: number})[], rows: number}}
 */
function packed(spans) {
  /** @type {number[]} */
  const ends = [];
  const placed = [...spans].sort((one, other) => one.from_s - other.from_s).map((span) => {
    const free = ends.findIndex((end) => end <= span.from_s);
    const row = free < 0 ? ends.length : free;
    ends[row] = span.to_s;
    return { ...span, row };
  });
  return { placed, rows: Math.max(1, ends.length) };
}

/**
 * A command and a button that copies it.
 * @param {string} text
 */
function command(text) {
  const code = element("code", "", text);
  const copy = button("Copy", async () => {
    try {
      await navigator.clipboard.writeText(text);
    } catch {  // pages that came by http must not use the clipboard
      getSelection()?.selectAllChildren(code);
      document.execCommand("copy");
    }
    copy.textContent = "Copied";
    setTimeout(() => (copy.textContent = "Copy"), 2000);
  });
  return element("div", "command", code, copy);
}
