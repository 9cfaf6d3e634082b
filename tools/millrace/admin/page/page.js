// The first look at a broker. It reads /metrics, figures of partitions and groups, and the state of the cluster. Names of
// topics, groups and addresses are only ever set as text.
"use strict";

const every = 2000; // ms between two looks
const kept = 150; // samples a chart shows: five minutes
const wide = 30; // samples a chart has room for from the start
const rows = 20; // of a table
const slow = 5; // looks between two at what grows with the number of partitions

const count = (n) => n < 1000 ? n.toFixed(n < 10 && n % 1 ? 1 : 0) : n < 1e6 ? (n / 1e3).toFixed(1) + " k" : (n / 1e6).toFixed(1) + " M";
const bytes = (n) => {
  let unit = 0;
  while (n >= 1024 && unit < 5) { n /= 1024; unit++; }
  return n.toFixed(unit && n < 100 ? 1 : 0) + " " + ["B", "KiB", "MiB", "GiB", "TiB", "PiB"][unit];
};

// parse reads Prometheus' text form: {name: [{labels, value}]}.
function parse(text) {
  const out = new Map();
  for (const line of text.split("\n")) {
    const m = /^([a-z0-9_]+)(?:\{(.*)\})? ([^ ]+)$/i.exec(line);
    if (!m) continue;
    const labels = {};
    for (const [, key, value] of (m[2] || "").matchAll(/([a-z_]+)="((?:[^"\\]|\\.)*)"/g)) {
      labels[key] = value.replace(/\\(.)/g, (_, c) => c === "n" ? "\n" : c);
    }
    if (!out.has(m[1])) out.set(m[1], []);
    out.get(m[1]).push({labels, value: Number(m[3])});
  }
  return out;
}

const series = (metrics, name) => metrics.get("millrace_" + name) || [];
const sum = (metrics, name, where = () => true) =>
  series(metrics, name).reduce((n, s) => where(s.labels) ? n + s.value : n, 0);

// Chart is a line over the last samples, with the newest value beside its title.
class Chart {
  constructor(title, show) {
    this.show = show;
    this.values = [];
    const figure = document.createElement("figure");
    const caption = document.createElement("figcaption");
    this.now = document.createElement("b");
    this.now.textContent = "–";
    caption.append(title, this.now);
    this.svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
    this.svg.setAttribute("preserveAspectRatio", "none");
    this.svg.setAttribute("aria-hidden", "true");
    this.area = document.createElementNS("http://www.w3.org/2000/svg", "path");
    this.line = document.createElementNS("http://www.w3.org/2000/svg", "polyline");
    this.svg.append(this.area, this.line);
    figure.append(caption, this.svg);
    document.getElementById("charts").append(figure);
  }
  add(value) {
    if (!Number.isFinite(value)) return;
    this.values.push(value);
    if (this.values.length > kept) this.values.shift();
    this.now.textContent = this.show(value);
    const most = Math.max(...this.values) || 1;
    const width = Math.max(wide, this.values.length) - 1;
    const from = width + 1 - this.values.length;
    const points = this.values.map((v, i) => `${from + i},${(98 - v / most * 94).toFixed(1)}`).join(" ");
    this.svg.setAttribute("viewBox", `0 0 ${width} 100`);
    this.line.setAttribute("points", points);
    this.area.setAttribute("d", `M${from},100 L${points} L${width},100 Z`);
  }
}

function fill(id, lines, none, total = lines.length) {
  const body = document.querySelector(`#${id} tbody`);
  body.replaceChildren(...lines.slice(0, rows).map((cells) => {
    const row = document.createElement("tr");
    for (const text of cells) row.appendChild(document.createElement("td")).textContent = text;
    return row;
  }));
  const rest = total - rows;
  if (lines.length && rest <= 0) return;
  const cell = body.appendChild(document.createElement("tr")).appendChild(document.createElement("td"));
  cell.className = "none";
  cell.colSpan = 5;
  cell.textContent = lines.length ? `and ${rest} more` : none;
}

const charts = {
  in: new Chart("Received", (n) => bytes(n) + "/s"),
  out: new Chart("Sent", (n) => bytes(n) + "/s"),
  requests: new Chart("Requests", (n) => count(n) + "/s"),
  produce: new Chart("Time to produce", (n) => n ? n.toFixed(2) + " ms" : "–"),
  disk: new Chart("Written to disk", (n) => bytes(n) + "/s"),
  free: new Chart("Free disk space", bytes),
};

let before; // the last look at /metrics
let partitionsBefore;

async function get(path) {
  const answer = await fetch(path, {cache: "no-store"});
  if (!answer.ok) throw new Error(`${path}: ${answer.status}`);
  return answer;
}

async function look() {
  const now = {at: performance.now(), metrics: parse(await (await get("metrics")).text())};
  const m = now.metrics;
  const ready = sum(m, "ready");
  const state = document.getElementById("state");
  const troubles = [
    [!ready, ready || (await (await fetch("readyz")).text()).trim()],
    [sum(m, "disk_failed"), "the disk has failed"],
    [sum(m, "disk_full"), "the disk is almost full: producers are refused"],
    [sum(m, "partitions_damaged"), "partitions are damaged: see the log"],
    [sum(m, "cluster_partitions_offline"), "partitions have no leader"],
    [sum(m, "cluster_partitions_under_min_isr"), "partitions have too few in-sync replicas"],
  ].filter(([is]) => is).map(([, text]) => text);
  state.textContent = troubles.join("; ") || "serving";
  state.className = troubles.length ? "bad" : "good";
  if (before) {
    const seconds = (now.at - before.at) / 1000;
    const rate = (name) => Math.max(0, sum(m, name) - sum(before.metrics, name)) / seconds;
    charts.in.add(rate("bytes_in_total"));
    charts.out.add(rate("bytes_out_total"));
    charts.requests.add(rate("requests_total"));
    charts.disk.add(rate("shard_wal_bytes_total") + rate("shard_segment_bytes_total") + rate("shard_checkpoint_bytes_total"));
    const produce = (l) => l.api === "Produce";
    const grown = (name) => sum(m, name, produce) - sum(before.metrics, name, produce);
    const requests = grown("request_latency_seconds_count");
    charts.produce.add(requests > 0 ? 1000 * grown("request_latency_seconds_sum") / requests : 0);
  }
  if (series(m, "disk_free_bytes").length) charts.free.add(sum(m, "disk_free_bytes"));
  before = now;
}

// A broker with an authorizer shows topics, groups and nodes to its own user only, not here.
let details = true;

async function lookAtPartitions() {
  const now = {at: performance.now(), ends: new Map()};
  const answer = await fetch("page/metrics", {cache: "no-store"});
  if (answer.status === 403) {
    details = false;
    for (const part of document.querySelectorAll("section:has(table), footer")) part.hidden = true;
    return;
  }
  const m = parse(await answer.text());
  const topics = new Map();
  for (const {labels, value} of series(m, "partition_log_end_offset")) {
    const t = topics.get(labels.topic) || {partitions: 0, end: 0, size: 0};
    t.partitions++;
    t.end += value;
    topics.set(labels.topic, t);
  }
  for (const {labels, value} of series(m, "partition_size_bytes")) topics.get(labels.topic).size += value;
  const lines = [];
  for (const [name, t] of topics) {
    now.ends.set(name, t.end);
    const old = partitionsBefore && partitionsBefore.ends.get(name);
    const rate = old === undefined ? NaN : Math.max(0, t.end - old) / ((now.at - partitionsBefore.at) / 1000);
    lines.push({rate: rate || 0, size: t.size, cells: [name, t.partitions, Number.isNaN(rate) ? "" : count(rate), bytes(t.size)]});
  }
  lines.sort((a, b) => b.rate - a.rate || b.size - a.size);
  fill("topics", lines.map((l) => l.cells), "No topics on this node yet.");
  partitionsBefore = now;

  // The broker sends only the groups with the highest lag, in that order.
  fill("groups", series(m, "page_group_lag").map(({labels, value}) => [labels.group, labels.topics, value.toLocaleString("en")]),
    "No group has committed offsets on this node yet.", sum(m, "page_groups"));

  // null on a broker that runs alone; without a quorum an error in words.
  const cluster = await (await fetch("page/cluster", {cache: "no-store"})).json();
  const nodes = cluster?.nodes || [];
  fill("nodes", nodes.map((n) => [n.id, n.address, n.state + (n.id === cluster.controller ? ", controller" : ""), n.leads, `${n.in_sync} of ${n.replicas}`]),
    cluster ? cluster.error : "This broker runs alone.");
}

let turn = 0;
async function run() {
  try {
    await look();
    if (turn++ % slow === 0 && details) await lookAtPartitions();
  } catch {
    const state = document.getElementById("state");
    state.textContent = "no answer from the broker";
    state.className = "bad";
    before = undefined;
    turn = 0;
  }
  setTimeout(run, every);
}
run();
