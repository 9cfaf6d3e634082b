// The disks of all nodes and the running moves, as the controller reports them.
import {h} from "./dom.js";
import {byteRate, bytes, plural, unknown, whole} from "./format.js";
import {badge, breakable, section, table} from "./parts.js";

const sized = (format) => (d) => d.total_bytes ? format(d) : unknown;

function used(d) {
  const share = 1 - d.free_bytes / d.total_bytes;
  return h("span." + (share > 0.8 ? "bad" : ""), Math.round(100 * share) + " %");
}

// The controller counts a moving replica at its target.
const diskColumns = (moving) => [
  {title: "Node", cell: (d) => h("b", d.node)},
  {title: "Directory", kind: "name", cell: (d) => [d.dir ? breakable(d.dir) : unknown, " ", d.state && badge(["offline", "full"].includes(d.state) ? "bad" : "warn", d.state)]},
  {title: moving ? "Replicas after moves" : "Replicas", kind: "number.minor", cell: (d) => whole(d.replicas)},
  {title: "Data", kind: "number", hint: "The size of its replicas", cell: sized((d) => bytes(d.bytes))},
  {title: "Used", kind: "number", hint: "Of its file system", cell: sized(used)},
  {title: "Free", kind: "number.minor", cell: sized((d) => bytes(d.free_bytes))},
  {title: "Produced, on average", kind: "number.minor", hint: "The produce rate of its replicas, over up to 30 minutes", cell: sized((d) => byteRate(d.bytes_in_per_second))},
];

const places = (list) => (list ?? []).map((p) => p.dir ? `${p.node}:${p.dir}` : p.node).join(", ") || unknown;

const moveColumns = [
  {title: "Partition", kind: "name", cell: (m) => breakable(`${m.topic}:${m.partition}`)},
  {title: "Reason", kind: "minor", cell: (m) => m.reason},
  {title: "From", kind: "name.short", cell: (m) => breakable(places(m.from))},
  {title: "To", kind: "name.short", cell: (m) => breakable(places(m.to))},
  {title: "To copy", kind: "number", cell: (m) => bytes(m.bytes)},
];

// nodeBytes returns the size of a node's replicas, or null if that is not known.
export function nodeBytes(balance, node) {
  const own = balance?.disks.filter((d) => d.node === node && d.total_bytes) ?? [];
  return own.length ? own.reduce((sum, d) => sum + d.bytes, 0) : null;
}

const total = (numbers) => numbers.reduce((sum, n) => sum + n, 0);
const running = (balance) => total(Object.values(balance?.moving ?? {}));

const modeEffects = {
  off: "The cluster moves nothing by itself", repair: "The cluster rebuilds replicas if they are lost", full: "The cluster rebuilds lost replicas and evens out the load",
};

export const diskSection = (balance) => balance &&
  section("disks", "Disks", h("span.quiet", {title: `millrace.balance.mode=${balance.mode}`}, modeEffects[balance.mode]), table(diskColumns(running(balance) > 0), balance.disks, {}));

export function moveSection(balance) {
  if (!running(balance)) return null;
  const sum = (field) => total(balance.progress?.map((p) => p[field]) ?? []);
  const summary = [
    `${plural(running(balance), "move")} running`, sum("queued") && `${whole(sum("queued"))} waiting`,
    `${bytes(sum("bytes_left"))} to copy`, sum("bytes_per_second") && byteRate(sum("bytes_per_second")),
  ];
  return section("moves", "Moves", h("span.quiet", summary.filter(Boolean).join(", ")), table(moveColumns, balance.moves, {}));
}
