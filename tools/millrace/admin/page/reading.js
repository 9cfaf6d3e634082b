// Reading is the source of a page of records. Unlike figures, records stand still unless the URL says to follow them.
import {route} from "./route.js";
import {Source} from "./source.js";

export const defaultRows = 20;

// positions are the parameters that choose another page than the newest.
export const positions = ["before", "after", "from", "back", "time", "at"];

export class Reading extends Source {
  loading = true; // data is not that of the URL yet
  #adding = false; // the last request asks only for what is newer than data

  restart() {
    this.loading = true;
    this.error = undefined;
    this.poll();
  }

  // poll loads the page until that has worked. Later it asks only for newer records, while they are followed or there are none.
  poll() {
    if ([400, 403].includes(this.error?.status)) return; // asking again would not help, and each denial is audited
    this.stop();
    this.#adding = false;
    if (this.loading || !this.data || this.data.hidden) return super.poll();
    const {params} = route();
    const waiting = params.has("follow") ? !params.has("open") : !this.data.records.length && !this.data.has_older;
    if (!waiting || positions.some((name) => this.#query.has(name))) return;
    this.#adding = this.data.unread?.every((u) => u.limited) ?? true; // a partition that has failed may have records for any row
    return super.poll(this.#adding ? `${this.url}&since=${this.data.newer}` : this.url);
  }

  // resume goes on after a change of the URL that leaves the page as it is, such as the closing of a record.
  resume() {
    if (!this.loading) this.poll();
  }

  get #query() {
    return new URLSearchParams(this.url.split("?")[1]);
  }

  // merge puts newer records above those that are shown, and moves the position of the older page past those that drop out.
  merge(page) {
    const old = this.data;
    this.loading = false;
    if (!this.#adding || !page.records || page.gap) return page;
    if (old.topic_id !== page.topic_id || old.partitions !== page.partitions) {
      this.loading = true; // the old positions are of no use
      return old;
    }
    const rows = Number(this.#query.get("rows") ?? defaultRows);
    const records = [...page.records, ...old.records], older = old.older.split(".").map(Number), dropped = records.splice(rows);
    for (const r of dropped) older[r.partition - page.first] = Math.max(older[r.partition - page.first], r.offset + 1);
    return {...page, records, older: older.join("."), has_older: old.has_older || dropped.length > 0, unread: page.unread ?? old.unread};
  }

  // pauseAfter keeps a slow read from occupying the broker.
  pauseAfter(took) {
    return this.error || this.data.hidden ? 5000 : Math.max(1000, 4 * took);
  }

  get shown() {
    return this;
  }

  get figures() {
    return false;
  }
}
