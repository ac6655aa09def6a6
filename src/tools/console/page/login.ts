// Logging in to a shared console, and out. Both reload the page, so that nothing which one user has
// seen stays in the tab for the next user.

import { h, show } from "./dom";
import { post } from "./post";
import { forget } from "./samples";

// Each method has its title, and the labels of its two fields.
const METHODS: { [method: string]: [string, string, string] } = {
    "SCRAM-SHA-512": ["Password (SCRAM-SHA-512)", "User", "Password"],
    "SCRAM-SHA-256": ["Password (SCRAM-SHA-256)", "User", "Password"],
    PLAIN: ["Password (PLAIN)", "User", "Password"],
    OAUTHBEARER: ["OAuth access token", "", "Token"],
    "TOKEN-SCRAM-SHA-512": ["Delegation token (SCRAM-SHA-512)", "Token id", "Password (HMAC)"],
    "TOKEN-SCRAM-SHA-256": ["Delegation token (SCRAM-SHA-256)", "Token id", "Password (HMAC)"],
};

function restart(key: string): void {
    forget();
    sessionStorage.setItem("key", key);
    location.reload();
}

async function logIn(words: string[], status: HTMLElement): Promise<void> {
    show(status);
    try {
        const response = await post(words, undefined, "/login");
        const text = (await response.text()).trim();
        response.ok ? restart(text) : show(status, text);
    } catch {
        show(status, "The console does not respond.");
    }
}

export async function logOut(): Promise<void> {
    try {
        await post([], undefined, "/logout");
    } finally {
        history.replaceState(null, "", "#/");
        restart("");
    }
}

/** Replaces the whole page with the login form. */
export function showLogin(usual: string): void {
    const status = h("p", { class: "bad", role: "alert" });
    if (usual === "ANONYMOUS") {
        show(document.body, status);
        void logIn([], status);
        return;
    }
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
    const hasEnded = Boolean(sessionStorage.getItem("key"));
    const form = h(
        "form",
        null,
        h("h2", null, "Log in to chronik"),
        h("p", null, hasEnded && "Your session has ended. ", "Use your own Kafka credentials."),
        fields,
        label("Method", method),
        status,
        h("footer", null, go),
    );
    method.addEventListener("change", draw);
    form.addEventListener("submit", async (event) => {
        event.preventDefault();
        go.disabled = true;
        await logIn([method.value, user.value, secret.value], status);
        go.disabled = false;
        secret.select();
    });
    draw();
    forget();
    document.title = "Log in \u00b7 chronik";
    show(document.body, h("dialog", { open: true, class: "login" }, form));
    form.querySelector("input")?.focus();
}
