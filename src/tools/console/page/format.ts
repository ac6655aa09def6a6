// Numbers, sizes and times as people read them.

function inThousands(digits: string): string {
    return digits.replace(/\B(?=(\d{3})+$)/g, ",");
}

/** "12,345". Intl.NumberFormat does the same, but the first one holds up a new page for tens of
 * milliseconds on a busy machine. */
export function number(n: number | null | undefined): string {
    return n === null || n === undefined ? "\u2013" : String(n).replace(/^\d+/, inThousands);
}

/** "12.4 k", for axes and narrow places. */
export function short(n: number): string {
    const units = ["", " k", " M", " G", " T"];
    let unit = 0;
    while (Math.abs(n) >= 1000 && unit < units.length - 1) {
        n /= 1000;
        unit++;
    }
    return (n >= 100 || Number.isInteger(n) ? n.toFixed(0) : n.toFixed(1)) + units[unit];
}

export function bytes(n: number | null | undefined): string {
    const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
    let unit = 0;
    if (n === null || n === undefined) {
        return "\u2013";
    }
    while (n >= 1024 && unit < units.length - 1) {
        n /= 1024;
        unit++;
    }
    return (unit === 0 || n >= 100 ? n.toFixed(0) : n.toFixed(1)) + "\u00a0" + units[unit];
}

export function span(ms: number): string {
    const steps: [number, string][] = [
        [86400e3, "d"],
        [3600e3, "h"],
        [60e3, "min"],
        [1e3, "s"],
    ];
    for (const [length, unit] of steps) {
        if (ms >= 2 * length || (unit === "s" && ms >= length)) {
            return Math.round(ms / length) + "\u00a0" + unit;
        }
    }
    return Math.round(ms) + "\u00a0ms";
}

// Units as chronikctl reads them, by the end of a setting's name.
const SETTING_UNITS: [RegExp, { [unit: string]: number }][] = [
    [/\.ms$/, { d: 86400e3, h: 3600e3, m: 60e3, s: 1e3 }],
    [/\.bytes$/, { G: 1 << 30, M: 1 << 20, K: 1 << 10 }],
];

/** "7d" for retention.ms=604800000: the largest unit that divides the value. */
export function inUnits(setting: string, value: string): string {
    const n = Number(value);
    const units = SETTING_UNITS.find(([end]) => end.test(setting))?.[1] ?? {};
    const unit = Object.keys(units).find((name) => n % units[name] === 0);
    return unit && n > 0 && Number.isSafeInteger(n) ? n / units[unit] + unit : value;
}

export function plural(n: number, one: string, many = one + "s"): string {
    return number(n) + " " + (n === 1 ? one : many);
}

// ---- times: in UTC, or in the zone of this computer; the page says which ------------------------

export function isUtc(): boolean {
    return localStorage.getItem("zone") !== "local";
}

export function switchZone(): void {
    localStorage.setItem("zone", isUtc() ? "local" : "utc");
}

export function zone(): string {
    const minutes = -new Date().getTimezoneOffset();
    const hours = String(Math.floor(Math.abs(minutes) / 60)).padStart(2, "0");
    const rest = String(Math.abs(minutes) % 60).padStart(2, "0");
    return isUtc() ? "UTC" : "UTC" + (minutes < 0 ? "\u2212" : "+") + hours + ":" + rest;
}

function iso(ms: number): string {
    const shift = isUtc() ? 0 : new Date(ms).getTimezoneOffset() * 60e3;
    const date = new Date(ms - shift);
    return Number.isNaN(date.getTime()) ? "" : date.toISOString();
}

/** "2026-12-21 12:03:01.120" */
export function when(ms: number): string {
    return ms < 0 ? "\u2013" : iso(ms).replace("T", " ").slice(0, 23) || String(ms);
}

/** "12:03" */
export function clock(ms: number): string {
    return iso(ms).slice(11, 16);
}

/** "12:03:01" */
export function seconds(ms: number): string {
    return iso(ms).slice(11, 19);
}

/** "12-21 12:03" */
export function day(ms: number): string {
    return iso(ms).slice(5, 16).replace("T", " ");
}

const UNITS: { [unit: string]: number } = { s: 1e3, m: 60e3, h: 3600e3, d: 86400e3, w: 604800e3 };

const AGO = /^-(\d+) ?([smhdw])(?:(?:ec|econd|in|inute|our|ay|eek)s?)?$/;
const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d[\d:.]*)(Z|[+-]\d\d:?\d\d)?)?$/i;

/** Parses "-15m", "10:30" (today) or "2026-12-21 12:03:01.120". A time without a zone is in the
 * zone of the page. Returns NaN for any other text. */
export function toTime(text: string): number {
    const ago = AGO.exec(text.trim());
    if (ago) {
        return Date.now() - Number(ago[1]) * UNITS[ago[2]];
    }
    const today = iso(Date.now()).slice(0, 11);
    const dated = text.trim().replace(/^\d?\d:/, (hour) => today + hour.padStart(3, "0"));
    const [, date, time = "00:00", given = isUtc() ? "Z" : ""] = DATE.exec(dated) ?? [];
    return date ? Date.parse(`${date}T${time}${given}`) : NaN;
}
