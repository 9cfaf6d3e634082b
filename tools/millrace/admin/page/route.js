// What the page shows is all in the fragment of its URL: #/topics/orders?sort=-size.

// route returns the section, the name of a topic or group, and the parameters.
export function route() {
  const [, section = "", name = "", query = ""] = /^#\/([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/.exec(location.hash) ?? [];
  return {section, name: decode(name), params: new URLSearchParams(query)};
}

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // typed by hand, with a lone %
  }
}

// here returns the current URL with other parameters. An empty value removes one.
export function here(changes) {
  const {params} = route();
  for (const [key, value] of Object.entries(changes)) value ? params.set(key, value) : params.delete(key);
  return (location.hash.split("?")[0] || "#/") + (params.size ? "?" + params : "");
}

export const topicURL = (name) => "#/topics/" + encodeURIComponent(name);
export const groupURL = (group) => "#/groups/" + (group.id ? "-?id=" + group.id : encodeURIComponent(group.name));
