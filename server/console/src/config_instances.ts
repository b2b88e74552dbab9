// Groups the reports of processes into instances. The workers of one host share a name. These functions need no page.
import type { Labels } from "./config_input";
import { plural, showCount } from "./words";

/** The last report of one process. */
export interface Report {
  name: string;
  version: number;
  state: string;
  reason: string;
  labels: Labels;
  layers: string[];
  health_check: boolean;
  /** A fault of the reader itself, such as a cache that it cannot write. */
  trouble: string;
}

export interface Readers {
  /** The reports of each name. Instances that need attention come first. */
  instances: Report[][];
  /** True if there are more reports than the member returns. */
  more: boolean;
}

export const isFailing = ({ state }: Report): boolean => state === "rejected" || state === "failing";

function groupedBy(reports: Report[], keyOf: (report: Report) => string): Report[][] {
  const groups = new Map<string, Report[]>();
  for (const report of reports) groups.set(keyOf(report), [...(groups.get(keyOf(report)) ?? []), report]);
  return [...groups.values()];
}

export const byName = (reports: Report[]): Report[][] => groupedBy(reports, ({ name }) => name);

/** Groups the processes of an instance that report the same. */
export const byContent = (reports: Report[]): Report[][] =>
  groupedBy(reports, (report) => JSON.stringify({ ...report, labels: Object.entries(report.labels).sort() }));

/** Returns the version that all running processes of an instance have applied, or null. */
export function versionRunBy(reports: Report[]): number | null {
  const running = reports.filter(({ state }) => state !== "left");
  const version = running[0]?.version ?? null;
  return running.every((report) => report.state === "applied" && report.version === version) ? version : null;
}

export const countFailing = ({ instances }: Readers): number => instances.filter((reports) => reports.some(isFailing)).length;

/** "3 instances read it: 2 with version 12, 1 failing" */
export function summaryOf(readers: Readers): string {
  const { instances, more } = readers;
  const running = new Map<number, number>();
  for (const version of instances.map(versionRunBy)) {
    if (version !== null) running.set(version, (running.get(version) ?? 0) + 1);
  }
  const parts = [...running]
    .sort(([a], [b]) => b - a)
    .slice(0, 3)
    .map(([version, runs]) => `${showCount(runs)} with ${version === 0 ? "an unversioned text" : `version ${version}`}`);
  const troubled = instances.filter((reports) => reports.some(({ trouble }) => trouble !== "")).length;
  if (countFailing(readers) > 0) parts.push(`${showCount(countFailing(readers))} failing`);
  if (troubled > 0) parts.push(`${showCount(troubled)} with a fault of the reader`);
  return `${more ? "At least " : ""}${plural(instances.length, "instance reads", "instances read")} it${parts.length > 0 ? `: ${parts.join(", ")}` : ""}`;
}
