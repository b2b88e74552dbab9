// The messages of the JSON gateway that the console uses (docs/reference/api.md). Numbers of 64 bits are text, bytes are base64, and
// what is 0, false or empty is left out.
export interface Header {
  cluster_id?: string;
  member_id?: string;
  revision?: string;
}

export interface KeyValue {
  key: string;
  value?: string;
  create_revision?: string;
  mod_revision?: string;
  version?: string;
  lease?: string;
}

export interface RangeResponse {
  header: Header;
  kvs?: KeyValue[];
  more?: boolean;
  count?: string;
}

export interface TxnResponse {
  header: Header;
  succeeded?: boolean;
  responses?: { response_range?: RangeResponse }[];
}

export interface Member {
  ID: string;
  name?: string;
  peerURLs?: string[];
  clientURLs?: string[];
  isLearner?: boolean;
}

export interface Status {
  header: Header;
  version?: string;
  dbSize?: string;
  dbSizeInUse?: string;
  dbSizeQuota?: string;
  leader?: string;
  raftIndex?: string;
  raftAppliedIndex?: string;
  raftTerm?: string;
  errors?: string[];
  isLearner?: boolean;
}

export interface MemberStatus {
  member: Member;
  status?: Status;
  error?: string;
}

export interface WaitingNode {
  name?: string;
  peer_urls?: string[];
  reason?: string;
  spare?: boolean;
  blocked?: boolean;
}

export type CheckResult = "SKIPPED" | "OK" | "UNKNOWN" | "WARNING" | "CRITICAL";
export type Health = "HEALTHY" | "DEGRADED" | "UNAVAILABLE";

export interface Finding {
  severity: CheckResult;
  health: Health;
  text: string;
  remedy: string;
  alarm?: { memberID?: string; alarm: string };
}

export interface Check {
  name: string;
  result?: CheckResult;
  summary?: string;
  findings?: Finding[];
}

export interface CatchUpProgress {
  member: string;
  total?: string;
  seconds_left?: string;
  percent?: number;
}

export interface Diagnosis {
  header: Header;
  member: string;
  checks: Check[];
  health: Health;
  staleness?: string;
  has_tree?: boolean;
  members?: MemberStatus[];
  silent_members?: string[];
  catch_ups?: CatchUpProgress[];
  roster?: { size?: number; replicas?: string[]; waiting?: WaitingNode[] };
}

export interface WatchEvent {
  type?: "DELETE";
  kv: KeyValue;
}

export interface WatchResponse {
  header?: Header;
  watch_id?: string;
  created?: boolean;
  canceled?: boolean;
  compact_revision?: string;
  cancel_reason?: string;
  events?: WatchEvent[];
}

export interface Permission {
  permType?: "WRITE" | "READWRITE"; // READ is 0
  key?: string;
  range_end?: string;
}
