// How a query gets to chronikctl: words as one types them, and the key of its start or login.

/** A query that was sent before the page could ask it. */
export interface Sent {
    query: string;
    response: Promise<Response>;
}

declare global {
    interface Window {
        sent?: Sent;
    }
}

/** The key stands behind the '#' of the address that chronikctl prints: it is taken out of it. */
export function takeKey(): void {
    const match = /^#k=([0-9a-f]+)$/.exec(location.hash);
    if (match) {
        sessionStorage.setItem("key", match[1]);
        history.replaceState(null, "", "#/");
    }
}

export function post(words: string[], signal?: AbortSignal, path = "/ask"): Promise<Response> {
    // A zero byte in a name, such as a group id, must not begin a second name.
    const body = words.map((word) => word.replace(/\0/g, "\ufffd") + "\0").join("");
    const headers = {
        "Content-Type": "text/plain",
        "X-Chronik-Key": sessionStorage.getItem("key") ?? "",
    };
    return fetch(path, { method: "POST", body, headers, signal });
}
