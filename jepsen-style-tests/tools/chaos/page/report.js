"use strict";

/**
 * The commands that run the same again, the shortest one first.
 * @param {any} result
 */
function repetition(result) {
  const parts = [];
  if (result.reduced !== null) {
    parts.push(element("h2", "", "The shortest schedule that still fails"),
      result.reduced.faults.length ? faultsTable(result.reduced.faults) : element("p", "", "It fails without any fault."));
    if (result.reduced.command) parts.push(command(result.reduced.command));
  }
  if (result.command) parts.push(element("h2", "", "Repeat this run"), command(result.command));
  return parts.length ? [element("section", "", ...parts)] : [];
}

{
  const result = JSON.parse(document.getElementById("result")?.textContent ?? "");
  const timeline = new Timeline(result);
  const failed = failures(result);
  document.getElementById("report")?.replaceChildren(...failed.map((check) => violation(check, timeline)),
    ...(failed.length ? timeline.service?.storeSection() ?? [] : []), ...undecided(result), timeline.element,
    ...timeline.service?.outputSection(timeline) ?? [], ...(failed.length ? repetition(result) : []), verdicts(result),
    ...numbers(result, timeline), ...(failed.length ? [] : repetition(result)));
  timeline.draw();
}
