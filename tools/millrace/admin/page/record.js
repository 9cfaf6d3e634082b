// One record: its row in a list, and its details below that row.
import {absent, block, contentOf, formOf, line, plain} from "./content.js";
import {h, once} from "./dom.js";
import {bytes, moment, unknown, whole} from "./format.js";
import {badge} from "./parts.js";
import {here, route, topicURL} from "./route.js";

export const idOf = (r) => `${r.partition}.${r.offset}`;

const isCut = (field) => Boolean(field) && contentOf(field).cut;

// isPartial reports whether the list has only the beginning of a record.
export const isPartial = (r) => isCut(r.key) || isCut(r.value) || r.header_count > (r.headers?.length ?? 0) ||
  Boolean(r.headers?.some((x) => isCut(x.key) || isCut(x.value)));

const states = {
  aborted: ["bad", "aborted", "Its transaction was aborted. A read_committed consumer does not get it."],
  pending: ["warn", "pending", "It is behind a transaction that is still open. A read_committed consumer does not get it yet."],
  commit: ["", "commit marker", "It ends a transaction. Consumers do not get it."],
  abort: ["", "abort marker", "It ends a transaction. Consumers do not get it."],
  control: ["", "control record", "Consumers do not get it."],
  unreadable: ["bad", "unreadable"],
};

const hasContent = (r) => !r.state || r.state === "aborted" || r.state === "pending";
export const recordURL = (topic, partition, offset) => `${topicURL(topic)}?partition=${partition}&from=${offset}&open=${partition}.${offset}`;

// letterOf returns the headers of a dead letter, or nothing for another record.
function letterOf(r) {
  const field = (name) => r.headers?.find((x) => contentOf(x.key).text === "__dlq.errors." + name)?.value;
  const [topic, partition, offset] = ["topic", "partition", "offset"].map((name) => field(name) ? contentOf(field(name)).text : "");
  if (!/^[\w.-]+$/.test(topic) || !/^\d+$/.test(partition) || !/^\d+$/.test(offset)) return;
  return {topic, partition, offset, deliveries: field("delivery.count"), cause: field("message")};
}

function valueCell(r, form) {
  const state = states[r.state];
  const value = r.value ? line(r.value, form) :
    [absent(null), r.key && !letterOf(r) && h("span.tag", {title: "It deletes its key in a compacted topic"}, "tombstone")];
  return [state && h("span", {title: state[2]}, badge(state[0], state[1]), " "), hasContent(r) ? value : r.reason];
}

const ofLetter = (cell) => (r) => letterOf(r) ? cell(letterOf(r)) : unknown;

const columns = {
  offset: {title: "Offset", kind: "number", cell: (r) => h("a.open", {href: here({open: route().params.get("open") === idOf(r) ? "" : idOf(r)})}, r.offset)},
  partition: {title: "Partition", kind: "number", cell: (r) => r.partition},
  time: {title: "Timestamp", kind: "minor.quiet", cell: (r) => moment(r.timestamp)},
  key: {title: "Key", kind: "content.key", cell: (r) => hasContent(r) && line(r.key, null, 60)},
  value: {title: "Value", kind: "content", cell: valueCell},
  headers: {title: "Headers", kind: "number.minor.quiet", cell: (r) => r.header_count > 0 && whole(r.header_count)},
  size: {title: "Size", kind: "number.minor.quiet", hint: "Of the value", cell: (r) => hasContent(r) && r.value && bytes(r.value.size)},
  cause: {title: "Cause", kind: "cause", cell: ofLetter((l) => line(l.cause, "text", 80))},
  deliveries: {title: "Deliveries", kind: "number.minor", cell: ofLetter((l) => line(l.deliveries, "text", 10))},
  origin: {
    title: "Original", kind: "minor.origin", hint: "Topic, partition and offset",
    cell: ofLetter((l) => h("a", {href: recordURL(l.topic, l.partition, l.offset) + "&uncommitted=1"}, `${l.topic}-${l.partition} @ ${l.offset}`)),
  },
};

// columnsFor returns the columns of a list. Dead letters have their own, in whichever view.
export function columnsFor(records) {
  const names = records.some(letterOf) ? "offset partition time origin cause deliveries key value" : "offset partition time key value headers size";
  return names.split(" ").map((name) => columns[name]);
}

const formNames = {json: "JSON", text: "Text", hex: "Hex"};

function forms(field, wanted) {
  return h("nav.forms", {"aria-label": "Form of the value"}, Object.entries(formNames).map(([form, name]) => h("a", {
    href: (form !== "json" || contentOf(field).form === "json") && here({as: form === contentOf(field).form ? "" : form}),
    "aria-current": form === formOf(field, wanted) && "true",
  }, name)));
}

function copyButton(field, wanted) {
  const button = h("button", {type: "button"}, "Copy");
  button.onclick = () => navigator.clipboard.writeText(plain(field, wanted)).then(() => "Copied", () => "Not copied").then((text) => {
    button.textContent = text;
    setTimeout(() => button.textContent = "Copy", 1500);
  });
  return button;
}

const cutNote = (field) => isCut(field) && badge("warn", `cut: the first ${bytes(contentOf(field).bytes.length)} of ${bytes(field.size)}`);

// part shows a key or a value. version changes whenever its bytes do.
function part(title, field, version, wanted) {
  if (!field?.size) return h("div.part", h("div.head", h("h3", title, " ", absent(field))));
  const key = `${version} ${title} ${formOf(field, wanted)}`;
  return h("div.part",
    h("div.head", h("h3", title, h("span.tag", bytes(field.size)), " ", cutNote(field)),
      title === "Value" && forms(field, wanted), once("span", key, () => copyButton(field, wanted))),
    once("pre." + formOf(field, wanted), key, () => block(field, wanted)));
}

function headers(r, version) {
  const cell = (field) => h("td", line(field, null, 15_000), " ", cutNote(field));
  return h("div.part",
    h("div.head", h("h3", "Headers", h("span.tag", whole(r.header_count)), " ",
      r.headers.length < r.header_count && badge("warn", `cut: the first ${r.headers.length}`))),
    once("table.headers", version, () => h("tbody", r.headers.map((x) => h("tr", cell(x.key), cell(x.value))))));
}

// details shows a record of a topic, with more of its bytes once the reading of the whole record has them.
export function details(topic, listed, reading) {
  const full = !reading?.loading && reading?.data?.records?.find((x) => idOf(x) === idOf(listed));
  const r = full || listed, version = `${topic} ${idOf(r)} ${r.timestamp} ${Boolean(full)}`, date = new Date(Number(r.timestamp));
  const notes = [
    r.timestamp !== "-1" && `${r.append_time ? "LogAppendTime" : "CreateTime"} ${isNaN(date) ? r.timestamp : `${date.toISOString()} (${r.timestamp})`}`,
    r.codec !== "none" && `compression ${r.codec}`, r.transactional && "transactional",
  ];
  return [
    h("div.head", h("span.quiet", notes.filter(Boolean).join(" · ")),
      h("a", {href: recordURL(topic, r.partition, r.offset) + (r.state ? "&uncommitted=1" : "")}, "Link to this record")),
    r.state && h("p", r.reason ?? states[r.state][2]),
    reading?.error && h("p.bad", `The rest of this record could not be read: ${reading.error.message ?? "no response"}.`),
    hasContent(r) && [part("Key", r.key, version), part("Value", r.value, version, route().params.get("as")), r.headers && headers(r, version)],
  ];
}
