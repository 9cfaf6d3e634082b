// The field "Offset or time". It takes the forms of millrace consume --from, and a time of today.

export const positionHint = "start, end, an offset such as 1200, -10 for ten before the end, " +
  "a time such as 14:30, 2026-05-31 14:30 UTC or @1769860800000, or an age such as 15m or 1h30m";

// typedText returns what the field shows for the parameters of a URL.
export function typedText(params) {
  const time = new Date(Number(params.get("time") ?? NaN));
  return params.get("from") ?? params.get("at") ?? (params.has("back") ? "-" + params.get("back") : isNaN(time) ? "" : time.toLocaleString("sv"));
}

// isRecent reports whether a number is more likely to be milliseconds since 1970 than an offset.
const isRecent = (n) => n > Date.UTC(2010, 0) && n < Date.now() + 365 * 864e5;

// localTime reads a time without a zone. It returns undefined for another form, and NaN for a time that is not in the calendar.
function localTime(text) {
  const dated = /^\d\d?:\d\d/.test(text) ? `${new Date().toLocaleDateString("sv")} ${text.replace(/^\d:/, "0$&")}` : text;
  const [, day, clock = "00:00"] = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:[\d:.]+))?$/.exec(dated) ?? [];
  return day && (new Date(day).toJSON()?.startsWith(day) ? Date.parse(`${day}T${clock}`) : NaN); // Date.parse takes February 31
}

// destination returns the parameters for a text, or false. The forms that it does not know go to the parser of the commands, as "at".
export function destination(text) {
  if (/^(|end|latest)$/i.test(text)) return {};
  if (/^(start|earliest|beginning)$/i.test(text)) return {from: "0"};
  if (/^\d+$/.test(text) && isRecent(Number(text))) return {time: text};
  if (/^-?\d[\d,]*$/.test(text)) return {[text[0] === "-" ? "back" : "from"]: text.replace(/\D/g, "")};
  const [, n, unit] = /^-?(\d+) ?(s|m|min|h|d)$/.exec(text) ?? [];
  const time = unit ? Date.now() - n * {s: 1e3, m: 6e4, h: 36e5, d: 864e5}[unit[0]] : localTime(text);
  if (time === undefined) return {at: /^\d\d?:\d\d/.test(text) ? `${new Date().toLocaleDateString("sv")} ${text}` : text};
  return !isNaN(time) && {time: String(Math.max(time, 0))};
}
