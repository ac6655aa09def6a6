// How a query gets to chronikctl: words as one types them, and the key of its start or login.

/** A query that was sent before the page could ask it. */
export interface Sent {
    query: string;
    response: Promise<Response>;
}

declare global {
    interface Window {
        sent?: Sent;
        key?: string;
    }
}

/** Returns the name of a stored item. Consoles under other paths share the browser's storage. */
export function storageName(item: string): string {
    return location.pathname.slice(1) + item;
}

export const KEY = storageName("key");

/** Chooses the key for this page's life, so a page never mixes the answers of two users. All tabs
 * share the key in localStorage. A key behind the '#' of the address, as chronikctl prints it, is
 * taken out of the address, and serves only this tab. The keys of a shared console are not
 * hexadecimal, so a link cannot give the tab another person's login. */
export function takeKey(): void {
    const match = /^#k=([0-9a-f]+)$/.exec(location.hash);
    if (match) {
        sessionStorage.setItem(KEY, match[1]);
        history.replaceState(null, "", "#/");
    }
    window.key = sessionStorage.getItem(KEY) ?? window.key ?? sharedKey();
}

export function sharedKey(): string {
    return localStorage.getItem(KEY) ?? "";
}

/** Gives all tabs the key, or with "" no key. */
export function shareKey(key: string): void {
    sessionStorage.removeItem(KEY);
    key ? localStorage.setItem(KEY, key) : localStorage.removeItem(KEY);
}

export async function post(words: string[], signal?: AbortSignal, path = "ask"): Promise<Response> {
    // A zero byte in a name, such as a group id, must not begin a second name.
    const body = words.map((word) => word.replace(/\0/g, "\ufffd") + "\0").join("");
    const headers = {
        "Content-Type": "text/plain",
        "X-Chronik-Key": window.key ?? "",
    };
    const response = await fetch(path, { method: "POST", body, headers, signal });
    if (response.status >= 502 && response.headers.get("Content-Type")?.includes("html")) {
        throw new Error("A proxy cannot reach the console."); // its error page is not a message
    }
    return response;
}
