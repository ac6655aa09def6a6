// The frame around all pages: navigation, the banner of a lost connection, theme and keys.

import { access } from "./access";
import { ask, connection, repeat } from "./ask";
import { forgetFilters } from "./browse";
import { clients } from "./clients";
import { button, h, icon, show, written } from "./dom";
import { events } from "./events";
import { switchZone, when, zone } from "./format";
import { group, groups } from "./groups";
import { finishSignOn, followTabs, isSigningOn, logOut, showLogin } from "./login";
import { nodes } from "./nodes";
import { overview } from "./overview";
import { header, Page } from "./page";
import { shareKey, takeKey } from "./post";
import { loadRights, mayList, mayOnCluster, notAllowed } from "./rights";
import { restore } from "./samples";
import { brokerSettings } from "./settings";
import { subject, subjects } from "./subjects";
import { topic } from "./topic";
import { topics } from "./topics";

interface Place {
    name: string;
    title: string;
    icon: string; // lines
    open: (page: Page) => void;
    one?: (page: Page) => void; // of what the list has
    needs?: [string, () => boolean]; // a right, and whether the user has it
}

const PLACES: Place[] = [
    { name: "", title: "Overview", icon: "M4 13h4l3-8 4 14 3-6h2", open: overview },
    { name: "topics", title: "Topics", icon: "M4 6h16M4 12h16M4 18h10", open: topics, one: topic },
    {
        name: "groups",
        title: "Groups",
        icon:
            "M9 11a3 3 0 1 0 0-6 3 3 0 0 0 0 6zM3 19a6 6 0 0 1 12 0" +
            "M16 5.5a3 3 0 0 1 0 5M18 14a6 6 0 0 1 3 5",
        open: groups,
        one: group,
    },
    {
        name: "clients",
        title: "Clients",
        icon: "M9 3v5M15 3v5M7 8h10v4a5 5 0 0 1-10 0zM12 17v4",
        open: clients,
    },
    {
        name: "nodes",
        title: "Nodes",
        icon: "M4 5h16v5H4zM4 14h16v5H4zM7 7.5h1M7 16.5h1",
        open: nodes,
    },
    {
        name: "settings",
        title: "Settings",
        icon: "M4 7h9M17 7h3M4 17h3M11 17h9M15 5v4M9 15v4",
        open: brokerSettings,
        needs: ["DescribeConfigs on the cluster", () => mayOnCluster("describe-configs")],
    },
    {
        name: "access",
        title: "Access",
        icon: "M7 11V8a5 5 0 0 1 10 0v3M5 11h14v9H5zM12 15v2",
        open: access,
        needs: ["Describe on the cluster", () => mayList("describe")],
    },
    {
        name: "schemas",
        title: "Schemas",
        icon: "M9 4H7v6l-3 2 3 2v6h2M15 4h2v6l3 2-3 2v6h-2",
        open: subjects,
        one: subject,
    },
    {
        name: "events",
        title: "Audit trail",
        icon: "M12 4a8 8 0 1 0 0 16 8 8 0 0 0 0-16zM12 8v4l3 2",
        open: events,
        needs: ["DescribeConfigs on the cluster", () => mayList("describe-configs")],
    },
];

const main = h("main", { id: "main", tabindex: -1 });
const menu = h("nav", { "aria-label": "Pages" });
const banner = h("div", { class: "banner", role: "status" });
const cluster = h("p", { class: "cluster" });
const logout = button("Log out", () => void logOut(true), { class: "session" });
let left = new AbortController();

// ---- pages --------------------------------------------------------------------------------------

function isOffered(place: Place): boolean {
    return place.needs?.[1]() ?? true;
}

function open(): void {
    const [path, query] = location.hash.slice(2).split("?");
    const [name, ...rest] = path.split("/").map(decodeURIComponent);
    const place = PLACES.find((one) => one.name === name) ?? PLACES[0];
    if (!menu.querySelector(`[data-here][data-name="${place.name}"]`)) {
        forgetFilters();
    }
    left.abort();
    left = new AbortController();
    document.title = place.title + " \u00b7 chronik";
    for (const link of menu.querySelectorAll("a")) {
        const isHere = link.dataset.name === place.name;
        link.toggleAttribute("data-here", isHere);
        isHere ? link.setAttribute("aria-current", "page") : link.removeAttribute("aria-current");
    }
    const page = { root: main, path: rest, query: new URLSearchParams(query), signal: left.signal };
    show(main);
    if (place.needs && !isOffered(place)) {
        show(main, header(place.title), notAllowed(place.needs[0]));
    } else {
        (rest.length > 0 && place.one ? place.one : place.open)(page);
    }
    if (document.activeElement === document.body) {
        main.focus({ preventScroll: true });
    }
}

/** A page keeps its key, even if the pages before it are not offered. */
function drawMenu(): void {
    const link = (place: Place, key: string): HTMLElement =>
        h(
            "a",
            {
                href: "#/" + place.name,
                "data-name": place.name,
                "data-key": key,
                title: "Key: " + key,
            },
            icon(place.icon),
            h("span", null, place.title),
        );
    show(
        menu,
        PLACES.map((place, i) => isOffered(place) && link(place, String(i + 1))),
    );
}

/** Opens the page of the address, and opens it again if the user's rights have changed. */
async function navigate(): Promise<void> {
    takeKey(); // of another start, when its address is opened in the same tab
    open();
    if (await loadRights()) {
        drawMenu();
        open();
    }
}

// ---- connection ---------------------------------------------------------------------------------

function drawBanner(): void {
    const { problem, since } = connection;
    banner.hidden = problem === null;
    show(
        banner,
        problem === null
            ? null
            : [
                  written(problem),
                  " ",
                  h(
                      "span",
                      { class: "dim" },
                      "Since " +
                          when(since).slice(11, 19) +
                          " " +
                          zone() +
                          "; it goes on by itself.",
                  ),
              ],
    );
    document.body.toggleAttribute("data-stale", problem !== null);
}

async function drawCluster(): Promise<void> {
    const [row] = await ask<[string, string, string, string, boolean]>(["about"]);
    const [profile, brokers, user, version, isShared] = row;
    connection.isShared = isShared;
    if (!isShared) {
        shareKey(window.key ?? ""); // a new tab needs no key in its address
    }
    show(
        cluster,
        h("span", null, "Cluster"),
        (profile ? [profile] : brokers.split(",")).map((name) =>
            h("strong", { title: brokers }, written(name)),
        ),
        user ? h("span", { class: isShared && "session" }, "as ", written(user)) : null,
        connection.readsOnly ? h("span", null, "read only") : null,
        h("span", { title: version }, "chronikctl " + version.split("+")[0]),
        isShared && user ? logout : null,
    );
}

/** While queries fail or hang, as in an outage of the identity provider, the person can still end
 * the session, and log in with a password. */
function loadCluster(): void {
    const loaded = new AbortController();
    const offerLogout = (): void => {
        if (connection.isShared && !cluster.hasChildNodes()) {
            const change = button("Change login", () => void logOut(false), { class: "session" });
            show(cluster, change, logout);
        }
    };
    connection.isShared = window.key?.startsWith("s") ?? false; // see visitor_new()
    setTimeout(offerLogout, 2000);
    repeat(5000, loaded.signal, () => drawCluster().then(() => loaded.abort()), offerLogout);
}

// ---- preferences --------------------------------------------------------------------------------

const system = matchMedia("(prefers-color-scheme: dark)");

/** As the reader has chosen, or else as the system has it. */
function paint(): void {
    const usual = system.matches ? "dark" : "light";
    document.documentElement.dataset.theme = localStorage.getItem("theme") ?? usual;
}

function turnTheme(): void {
    const isDark = document.documentElement.dataset.theme === "dark";
    localStorage.setItem("theme", isDark ? "light" : "dark");
    paint();
}

function preferences(): HTMLElement {
    const time = button(
        zone(),
        () => {
            switchZone();
            time.textContent = zone();
            open();
        },
        { title: "Times in UTC, or of this computer", "data-key": "z" },
    );
    const theme = button("Theme", turnTheme, {
        "data-key": "d",
    });
    return h(
        "div",
        { class: "tastes" },
        time,
        theme,
        button("Keys", help, { "data-key": "?", title: "Everything by keyboard" }),
    );
}

// ---- by keyboard --------------------------------------------------------------------------------

function help(): void {
    const keys: [string, string][] = [
        ["1 \u2026 9", "the pages"],
        ["/", "filter or search"],
        ["j  k", "next row, row before"],
        ["[  ]", "tab before, next tab"],
        ["Enter", "open; from a filter the first row"],
        ["c", "create"],
        ["l", "live messages"],
        ["w", "write a message"],
        ["t", "messages from a time on"],
        ["m", "more; move a group"],
        ["u", "up"],
        ["d", "light or dark"],
        ["z", "UTC or local time"],
        ["Ctrl Enter", "preview, or do it"],
        ["Esc", "close, or leave a field"],
    ];
    const dialog = h(
        "dialog",
        { class: "keys" },
        h(
            "form",
            { method: "dialog" },
            h("h2", null, "Keys"),
            h(
                "dl",
                null,
                keys.map(([key, text]) => [
                    h("dt", null, h("kbd", null, key)),
                    h("dd", null, text),
                ]),
            ),
            h("footer", null, h("button", { class: "main" }, "Close")),
        ),
    );
    dialog.addEventListener("close", () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
}

function nextTab(by: number): HTMLElement | undefined {
    const tabs = [...document.querySelectorAll<HTMLElement>(".tabs a")];
    const here = tabs.findIndex((tab) => tab.hasAttribute("aria-current"));
    return tabs[(here + by + tabs.length) % tabs.length];
}

function press(event: KeyboardEvent): void {
    const target = event.target as HTMLElement;
    const isField = target.matches("input:not([type=checkbox]), textarea, select");
    if (event.key === "Escape" && isField) {
        target.blur();
    }
    if (
        isField ||
        event.ctrlKey ||
        event.metaKey ||
        event.altKey ||
        document.querySelector("dialog")
    ) {
        return;
    }
    const step = { j: 1, k: -1 }[event.key],
        turn = { "]": 1, "[": -1 }[event.key];
    const owner = turn
        ? nextTab(turn)
        : event.key === "u"
          ? document.querySelector<HTMLElement>(".up")
          : [...document.querySelectorAll<HTMLElement>("[data-key]")].find(
                  (element) => element.dataset.key === event.key,
              );
    if (step) {
        document.dispatchEvent(new CustomEvent("step", { detail: step }));
    } else if (owner instanceof HTMLInputElement) {
        owner.focus();
        owner.select();
    } else if (owner) {
        owner.click();
    } else {
        return;
    }
    event.preventDefault();
}

async function start(): Promise<void> {
    connection.changed = drawBanner;
    connection.needsLogin = (methods) => {
        connection.needsLogin = () => {};
        removeEventListener("hashchange", navigate);
        left.abort();
        show(main);
        showLogin(methods);
    };
    const skip = (event: Event): void => {
        event.preventDefault();
        main.focus();
    };
    const logo = h("img", { src: "icon.svg", alt: "" });
    const brand = h("a", { class: "brand", href: "#/" }, logo, "chronik");
    document.body.append(
        h("a", { class: "skip", href: "#main", onclick: skip }, "To the content"),
        h("aside", null, brand, menu, cluster, preferences()),
        h("div", { class: "page" }, banner, main),
    );
    drawBanner();
    followTabs();
    loadCluster();
    await loadRights();
    drawMenu();
    addEventListener("hashchange", navigate);
    addEventListener("keydown", press);
    takeKey();
    open();
}

restore();
paint();
system.addEventListener("change", paint);
isSigningOn() ? finishSignOn() : void start();
