// The page's data comes from sources, each of which loads one route of the broker.

const pause = 2000; // ms between a response and the next request
const staleAfter = 10_000; // ms without a response after which data counts as outdated

// load returns the {body} of a response, or an {error} with a status and a message. The status is 0 if there was no response.
export async function load(url, signal) {
  try {
    const response = await fetch(url, {signal: AbortSignal.any([signal, AbortSignal.timeout(30_000)])});
    const body = await response.json();
    return response.ok ? {body} : {error: {status: response.status, message: body.error}};
  } catch {
    return {error: {status: 0}};
  }
}

// Source polls one route while the page is visible. It keeps its last data after an error.
export class Source {
  data; // of the last response
  received; // when it arrived
  error; // of the last request
  figures = true; // the header and the alerts tell the age and the failures of this source
  url;
  #asked; // when the pending request was sent
  #timer;
  #abort;

  // onResponse is called after each request, with the data if it has succeeded.
  constructor(onResponse) {
    this.onResponse = onResponse;
  }

  follow(name, params) {
    const url = `page/${name}?${new URLSearchParams(params)}`;
    if (url === this.url) return;
    this.url = url;
    this.poll();
  }

  stop() {
    clearTimeout(this.#timer);
    this.#abort?.abort();
    this.#asked = undefined;
  }

  async poll() {
    this.stop();
    if (document.hidden) return;
    const {signal} = this.#abort = new AbortController();
    this.#asked = Date.now();
    const {body, error} = await load(this.url, signal);
    if (signal.aborted) return;
    [this.error, this.#asked] = [error, undefined];
    if (body) [this.data, this.received] = [body, Date.now()];
    if (error?.status === 404) this.data = undefined;
    this.#timer = setTimeout(() => this.poll(), pause);
    this.onResponse(body);
  }

  // shown is what a view gets of this source.
  get shown() {
    return this.data;
  }

  // failing: the last request has failed, or the pending one takes too long.
  get failing() {
    return Boolean(this.error) || Date.now() - this.#asked > staleAfter;
  }

  // stale: the data cannot be trusted. That is also so for a moment after the page was hidden.
  get stale() {
    return Boolean(this.data) && (this.failing || Date.now() - this.received > staleAfter);
  }

  // collected is when the broker collected the data, by this browser's clock.
  get collected() {
    return this.received - this.data.age_ms;
  }
}
