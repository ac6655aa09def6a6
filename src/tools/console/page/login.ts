// Logging in to a shared console, and out. Both reload the page in every tab, so that nothing which
// one user has seen stays for the next user.

import { connection } from "./ask";
import { button, Child, h, show, written } from "./dom";
import { KEY, post, sharedKey, shareKey } from "./post";
import { forget } from "./samples";

/** A login by single sign-on that this tab has begun. */
interface Pending {
    ticket: string;
    place: string; // the page to return to
}

// Each method has its title, and the labels of its two fields.
const METHODS: { [method: string]: [string, string, string] } = {
    "SCRAM-SHA-512": ["Password (SCRAM-SHA-512)", "User", "Password"],
    "SCRAM-SHA-256": ["Password (SCRAM-SHA-256)", "User", "Password"],
    PLAIN: ["Password (PLAIN)", "User", "Password"],
    OAUTHBEARER: ["OAuth access token", "", "Token"],
    "TOKEN-SCRAM-SHA-512": ["Delegation token (SCRAM-SHA-512)", "Token id", "Password (HMAC)"],
    "TOKEN-SCRAM-SHA-256": ["Delegation token (SCRAM-SHA-256)", "Token id", "Password (HMAC)"],
};

function restart(): void {
    forget();
    sessionStorage.removeItem(KEY);
    location.reload();
}

/** Follows the logins and logouts of other tabs. */
export function followTabs(): void {
    const follow = (): void => {
        if (sessionStorage.getItem(KEY) === null && sharedKey() !== window.key) {
            restart();
        }
    };
    addEventListener("storage", follow);
    addEventListener("pageshow", follow); // the browser's history may have preserved the page
}

/** Returns the lines of a successful response, or throws the reason of a failure. */
async function request(path: string, words: string[]): Promise<string[]> {
    const response = await post(words, undefined, path).catch(() => {
        throw new Error("The console does not respond.");
    });
    const text = (await response.text()).trim();
    if (!response.ok) {
        throw new Error(text);
    }
    return text.split("\n");
}

async function logIn(path: string, words: string[]): Promise<void> {
    const [key] = await request(path, words);
    shareKey(key);
    restart();
}

async function beginSignOn(): Promise<void> {
    const [ticket, url] = await request("sso/begin", []);
    const pending: Pending = { ticket, place: location.hash };
    sessionStorage.setItem("pending", JSON.stringify(pending));
    location.assign(url);
}

/** Returns true if the identity provider has redirected the browser to this page. */
export function isSigningOn(): boolean {
    return new URLSearchParams(location.search).has("state");
}

/** Logs in with the provider's response, or shows why that is impossible. */
export function finishSignOn(): void {
    const query = location.search.slice(1);
    const pending: Pending | null = JSON.parse(sessionStorage.getItem("pending") ?? "null");
    sessionStorage.removeItem("pending");
    history.replaceState(null, "", "./" + (pending?.place ?? ""));
    showAlone("Logging in \u2026");
    logIn("sso/finish", [pending?.ticket ?? "", query]).catch((error: Error) =>
        showAlone(
            "The login has failed",
            h("p", { class: "bad", role: "alert" }, written(error.message)),
            h("footer", null, button("Back to the login", restart, { class: "main" })),
        ),
    );
}

export async function logOut(visitsProvider: boolean): Promise<void> {
    connection.needsLogin = () => {}; // a reload would cancel the visit to the provider
    const [, providerUrl] = await request("logout", []).catch(() => []);
    shareKey("");
    history.replaceState(null, "", "#/");
    if (providerUrl && visitsProvider) {
        forget();
        show(document.body);
        location.assign(providerUrl);
    } else {
        restart();
    }
}

/** Replaces the whole page with a dialog. */
function showAlone(title: string, ...parts: Child[]): void {
    document.title = "Log in \u00b7 chronik";
    const dialog = h("dialog", { open: true, class: "login" }, h("h2", null, title), parts);
    show(document.body, dialog);
    dialog.querySelector<HTMLElement>("input, button")?.focus();
}

/** Runs a step of a login, and shows its failure. */
async function attempt(go: HTMLButtonElement, status: HTMLElement, step: () => Promise<void>) {
    go.disabled = true;
    show(status);
    await step().catch((error: Error) => show(status, written(error.message)));
    go.disabled = false;
}

function credentialsForm(usual: string): HTMLElement {
    const status = h("p", { class: "bad", role: "alert" });
    const method = h(
        "select",
        { name: "method" },
        Object.entries(METHODS).map(([value, [title]]) =>
            h("option", { value, selected: value === usual }, title),
        ),
    );
    const user = h("input", { name: "user", autocomplete: "username", required: true });
    const secret = h("input", {
        name: "password",
        type: "password",
        autocomplete: "current-password",
        required: true,
    });
    const fields = h("div");
    const label = (text: string, field: HTMLElement): HTMLElement | null =>
        text ? h("label", null, h("span", null, text), field) : null;
    const draw = (): void => {
        const [, userLabel, secretLabel] = METHODS[method.value];
        show(fields, label(userLabel, user), label(secretLabel, secret));
    };
    const go = h("button", { type: "submit", class: "main" }, "Log in");
    const form = h("form", null, fields, label("Method", method), status, h("footer", null, go));
    method.addEventListener("change", draw);
    form.addEventListener("submit", async (event) => {
        event.preventDefault();
        await attempt(go, status, () => logIn("login", [method.value, user.value, secret.value]));
        secret.select();
    });
    draw();
    return form;
}

/** `methods` is the body of status 401: the usual method, and "SSO" if the console offers that. */
export function showLogin(methods: string): void {
    const [usual, signOn] = methods.split(" ");
    const status = h("p", { class: "bad", role: "alert" });
    const hasEnded = Boolean(window.key) && "Your session has ended. ";
    forget();
    if (sharedKey() !== window.key) {
        restart(); // another tab has logged in or out, or the address had a key
    } else if (usual === "ANONYMOUS") {
        show(document.body, status);
        logIn("login", []).catch((error: Error) => show(status, written(error.message)));
    } else if (signOn) {
        const go = button(
            "Log in with single sign-on",
            () => void attempt(go, status, beginSignOn),
            { class: "main" },
        );
        const other = h("summary", null, "Use Kafka credentials instead");
        showAlone(
            "Log in to chronik",
            h("p", null, hasEnded, "Use your organization's account."),
            h("p", { class: "sign-on" }, go),
            status,
            h("details", null, other, credentialsForm(usual)),
        );
    } else {
        const text = h("p", null, hasEnded, "Use your own Kafka credentials.");
        showAlone("Log in to chronik", text, credentialsForm(usual));
    }
}
