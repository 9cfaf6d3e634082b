// The records of a topic, or the dead letters of a group: the controls, the list and its pages. All their state is in the URL.
import {visible} from "./content.js";
import {h, once} from "./dom.js";
import {plural, whole, zone} from "./format.js";
import {search} from "./parts.js";
import {destination, positionHint, typedText} from "./position.js";
import {defaultRows, positions, Reading} from "./reading.js";
import {columnsFor, details, idOf, isPartial, recordURL} from "./record.js";
import {here, route} from "./route.js";

const partitionsMax = 500; // that the broker reads for one page

// recordSources returns the sources for the records of a topic. letters is the id of the group whose dead letters are wanted.
export function recordSources(topic, {params}, {records}, letters) {
  const query = letters ? {topic, letters} : {topic};
  for (const name of ["partition", "rows", "uncommitted", ...positions, ...letters ? [] : ["q", "key"]]) if (params.get(name)) query[name] = params.get(name);
  if (query.at) query.zone = zone;
  const open = records?.data?.records?.find((r) => idOf(r) === params.get("open"));
  return {
    records: ["records", query, Reading],
    ...open && isPartial(open) && {record: ["records", {topic, partition: open.partition, from: open.offset, uncommitted: 1, whole: 1}, Reading]},
  };
}

// to returns the URL of another page.
const to = (changes) => here({before: "", after: "", from: "", back: "", time: "", at: "", follow: "", open: "", order: "", ...changes});

// ascending: after a jump the record that was asked for comes first.
const ascending = (params) => ["from", "back", "time", "at", "order"].some((name) => params.has(name));

function partitionOptions(count) {
  const option = (value, text) => h("option", {value}, text);
  const ranges = Array.from({length: Math.ceil(count / partitionsMax)}, (_, i) => [i * partitionsMax, Math.min((i + 1) * partitionsMax, count) - 1]);
  return [
    ranges.length > 1 ? ranges.map(([first, last]) => option(first ? `${first}-${last}` : "", `Partitions ${first}–${last}`)) : option("", "All partitions"),
    Array.from({length: count}, (_, i) => option(i, `Partition ${i}`)),
  ];
}

function select(name, label, value, key, options) {
  const element = once("select", key, options);
  for (const [attribute, text] of [["name", name], ["aria-label", label], ["data-value", value]]) element.setAttribute(attribute, text);
  return element;
}

function controls(page, params, searchable) {
  const following = params.has("follow"), byKey = params.has("key");
  return h("div.controls",
    select("partition", "Partition", params.get("partition") ?? "", page?.partitions ?? 0, () => partitionOptions(page?.partitions ?? 0)),
    h("form", h("input", {
      name: "goto", value: typedText(params), placeholder: "Offset or time",
      "aria-label": "Go to an offset or a time", title: positionHint, autocomplete: "off", spellcheck: "false",
    }), h("button", "Go")),
    searchable && h("div.find", search(byKey ? "Find a key" : "Find text"), h("a.button", {
      href: here({key: byKey ? "" : 1, before: "", after: "", order: "", open: ""}), "aria-current": byKey && "true",
      title: "Find only the records whose whole key is this text, in the same case",
    }, "Exact key")),
    h("a.button", {
      href: here({uncommitted: params.has("uncommitted") ? "" : 1}), "aria-current": params.has("uncommitted") && "true",
      title: "Also show aborted records, those of open transactions, and transaction markers",
    }, "Uncommitted"),
    h("a.button.follow", {href: to({follow: following ? "" : 1}), "aria-current": following && "true"},
      !following ? "Follow" : params.has("open") ? "Paused" : "Following"));
}

// ranges prints numbers such as "0–3, 7".
const ranges = (list) => list.flatMap((n, i) => list[i - 1] !== n - 1 ? [i ? ", " : "", n] : list[i + 1] !== n + 1 ? ["–", n] : []).join("");

// heldBack names the producers of the open transactions.
function heldBack({pending, transactions = []}) {
  const names = transactions.map((t, i) => [i > 0 && ", ", t.id && [h("bdi", h("b", visible(t.id))), " "],
    `(producer ${t.producer_id}, from offset ${t.offset} of partition ${t.partition})`]);
  return [names.length > 1 ? "Open transactions hold back " : "An open transaction holds back ", plural(pending, "offset"), names.length > 0 && ": ", names, ". "];
}

function notes(topic, page, params) {
  const note = (tone, ...text) => h("p.note." + tone, text);
  const single = page.partitions === 1 || /^\d+$/.test(params.get("partition")), from = Number(params.get("from") ?? NaN), first = page.records.at(-1);
  const [open, partition, offset] = /^(\d+)\.(\d+)$/.exec(params.get("open")) ?? [];
  const exact = single && !params.get("q"); // the page tells what has become of the offset in from
  const linked = open && exact && params.get("from") === offset && (params.get("partition") ?? "0") === partition;
  const wanted = from > 0 || linked; // from=0 alone asks for the oldest records
  return [
    open && !linked && !page.records.some((r) => idOf(r) === open) && note("quiet",
      `Offset ${offset} of partition ${partition} is not on this page. `, h("a", {href: recordURL(topic, partition, offset)}, "Show that record")),
    page.unread?.map(({partitions, reason, limited}) => note(limited ? "warn" : "bad",
      h("b", `${partitions.length > 1 ? "Partitions" : "Partition"} ${ranges(partitions)} ${limited ? "not read to the end" : "could not be read"}`),
        `: ${reason.replace(/\.$/, "")}.`,
      limited && ` The link ${["after", "from", "back", "time", "at"].some((name) => params.has(name)) ? "Newer" : "Older"} reads on.`)),
    page.undecoded && note("warn", h("b", "Some records were searched only as raw bytes"), ": ", page.undecoded, "."),
    page.pending > 0 && note("quiet", heldBack(page), !params.has("uncommitted") && h("a", {href: here({uncommitted: 1})}, "Show uncommitted records")),
    exact && !page.unread && (
      wanted && from < page.start ? note("quiet", `Offset ${from} has been deleted. The partition starts at ${page.start}.`) :
      from >= page.end && page.end > 0 ? note("quiet", `Offset ${from} has not been written. The next record gets the offset ${page.end}.`,
        from > 1e9 && " For a timestamp, write @ and its milliseconds.") :
      wanted && first?.offset > from && note("quiet", `Offset ${from} has no record to show. The next one is at ${first.offset}.`)),
  ];
}

function emptyText(page, params, {none, searchable}) {
  if (page.unread) return "No records were found in what could be read.";
  if (page.start === page.end) return page.end ? "All records have been deleted." : none;
  if (searchable && params.get("q")) return params.has("key") ? "No record here has this key." : "No record here contains this text.";
  return params.has("time") || params.has("at") ? "There are no records from this time on." : positions.some((name) => params.has(name)) ? "There are no further records." : none;
}

function list(topic, page, params, reading) {
  const columns = columnsFor(page.records), records = ascending(params) ? page.records.toReversed() : page.records;
  return h("div.scroll", h("table.records",
    h("thead", h("tr", columns.map((c) => h("th." + c.kind, {scope: "col", title: c.hint}, c.title)))),
    h("tbody", records.map((r) => [
      h("tr.record." + (idOf(r) === params.get("open") ? "opened" : ""), columns.map((c) => h("td." + c.kind, c.cell(r, params.get("as"))))),
      idOf(r) === params.get("open") && h("tr.details", h("td", {colspan: columns.length}, details(topic, r, reading))),
    ]))));
}

function pager(page, params) {
  const order = ascending(params) ? "oldest" : "";
  const links = [
    h("a.newest", {href: to({follow: params.get("follow")})}, "Newest"),
    h("a", {href: page.has_newer && to({after: page.newer, order})}, "Newer"),
    h("a", {href: page.has_older && to({before: page.older, order})}, "Older"),
    h("a", {href: page.has_older && to({from: "0"})}, "Oldest"),
  ];
  return h("nav.pager", {"aria-label": "Pages of records"},
    h("span", select("rows", "Records on a page", params.get("rows") ?? defaultRows, "rows",
      () => [defaultRows, 50, 100].map((n) => h("option", {value: n}, `${n} rows`))),
      order ? " oldest first" : " newest first"),
    order ? links.reverse() : links);
}

// hidden explains a reason of the broker for showing no records, and gives the command that shows them.
function hidden(reason) {
  const [text, flags] = {
    off: [["This address shows records only if the broker runs with ", h("code", "--admin-records"), "."], ""],
    secured: ["This broker's clients need TLS or credentials, and this address does not authenticate you.", " --command-config FILE"],
    remote: ["Only a browser on the broker's machine gets records here, at 127.0.0.1 or localhost and without a proxy.", ""],
    socket: ["Records are read as a Kafka client, so that your own ACLs apply.", " [--command-config FILE]"],
  }[reason];
  return h("div.card.restricted", h("h3", "Records are not shown here"), h("p", text, " To see them, run this and open the address that it prints:"),
    h("pre", "millrace page --bootstrap-servers HOST:PORT" + flags));
}

// recordList shows the data of recordSources. none is the text for a topic without records.
export function recordList(topic, {records: reading, record}, {none, searchable}) {
  if (!reading) return null;
  const {params} = route(), {error, loading} = reading, page = error && loading ? undefined : reading.data;
  if (page?.hidden) return hidden(page.hidden);
  return [
    controls(reading.data, params, searchable),
    h("div.card." + (loading && page ? "loading" : ""), {"aria-busy": loading && !error && "true"},
      h("div", error && h("p.note.bad", h("b", "The records could not be read"), `: ${error.message?.replace(/\.$/, "") ?? "no response"}. `,
        error.status === 400 && h("a", {href: location.hash.split("?")[0]}, "Start again")),
        page && !loading && notes(topic, page, params)),
      page?.records.length ? list(topic, page, params, record) :
        (page || !error) && h("p.empty", page && !loading ? emptyText(page, params, {none, searchable}) : "Reading…"),
      page && page.start < page.end && pager(page, params)),
  ];
}

addEventListener("submit", (event) => {
  event.preventDefault();
  const input = event.target.elements.goto, place = destination(input.value.trim());
  input.setCustomValidity(place ? "" : positionHint);
  if (input.reportValidity()) location.hash = to(place);
});

addEventListener("input", ({target}) => target.name === "goto" && target.setCustomValidity(""));

addEventListener("change", ({target}) => {
  if (target.name === "partition") location.hash = here({partition: target.value, before: "", after: "", order: "", open: ""});
  if (target.name === "rows") location.hash = here({rows: target.value});
});

// A click anywhere in a row opens its record, unless it selects text.
addEventListener("click", ({target}) => {
  if (!target.closest("a") && getSelection().isCollapsed) target.closest("tr.record")?.querySelector("a.open").click();
});
