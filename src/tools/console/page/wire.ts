// Protobuf without its schema: numbers of fields, and what their bytes most likely are. What
// Confluent's serializers put in front is left out.

interface Field {
    id: number;
    value: string | Field[];
}

const DEPTH = 16;

class Reader {
    at = 0;

    constructor(readonly data: Uint8Array) {}

    /** Up to 64 bits; null: there is none. */
    varint(): bigint | null {
        let value = 0n;
        for (let shift = 0n; shift < 70n && this.at < this.data.length; shift += 7n) {
            const byte = this.data[this.at++];
            value |= BigInt(byte & 127) << shift;
            if (byte < 128) {
                return value;
            }
        }
        return null;
    }

    take(length: number): Uint8Array | null {
        const part = this.data.subarray(this.at, this.at + length);
        this.at += length;
        return part.length === length ? part : null;
    }
}

function text(data: Uint8Array): string | null {
    try {
        const found = new TextDecoder("utf-8", { fatal: true }).decode(data);
        return /[\u0000-\u0008\u000e-\u001f]/.test(found) ? null : JSON.stringify(found);
    } catch {
        return null;
    }
}

function hex(data: Uint8Array): string {
    return [...data].map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** Eight or four bytes are a floating-point number, if that is one which people write. */
function fixed(data: Uint8Array): string {
    const view = new DataView(data.buffer, data.byteOffset, data.length);
    const real = data.length === 8 ? view.getFloat64(0, true) : view.getFloat32(0, true);
    const size = Math.abs(real);
    return size === 0 || (size > 1e-9 && size < 1e15)
        ? String(data.length === 4 ? Number(real.toPrecision(7)) : real)
        : String(data.length === 8 ? view.getBigInt64(0, true) : view.getInt32(0, true));
}

/** A text first: most short ones could be a message as well. */
function bytes(data: Uint8Array, depth: number): string | Field[] {
    return text(data) ?? (data.length > 0 ? fields(data, depth + 1) : null) ?? hex(data);
}

function value(reader: Reader, kind: number, depth: number): string | Field[] | null {
    if (kind === 0) {
        const number = reader.varint();
        return number === null ? null : String(BigInt.asIntN(64, number));
    }
    const length =
        kind === 1 ? 8 : kind === 5 ? 4 : kind === 2 ? Number(reader.varint() ?? -1) : -1;
    const data = length < 0 ? null : reader.take(length);
    return data && (kind === 2 ? bytes(data, depth) : fixed(data));
}

/** Null: these bytes are no message. */
function fields(data: Uint8Array, depth = 0): Field[] | null {
    const reader = new Reader(data),
        found: Field[] = [];
    while (reader.at < data.length) {
        const tag = Number(reader.varint() ?? 0);
        const id = Math.floor(tag / 8),
            one = id > 0 && id < 1 << 29 && depth < DEPTH ? value(reader, tag % 8, depth) : null;
        if (one === null) {
            return null;
        }
        found.push({ id, value: one });
    }
    return found;
}

/** Behind the id of the schema stands which message of it this is: how many numbers, and they; or
 * a zero for the first one. */
function behindSchema(data: Uint8Array): Uint8Array {
    const reader = new Reader(data);
    reader.at = 5;
    for (let left = Number(reader.varint() ?? 0) / 2; left > 0; left--) {
        reader.varint();
    }
    return data.subarray(reader.at);
}

function line(all: Field[]): string {
    return all
        .map(({ id, value }) =>
            typeof value === "string" ? id + ": " + value : id + " { " + line(value) + " }",
        )
        .join("  ");
}

function lines(all: Field[], indent = ""): string {
    return all
        .map(({ id, value }) =>
            typeof value === "string"
                ? indent + id + ": " + value
                : indent + id + " {\n" + lines(value, indent + "  ") + "\n" + indent + "}",
        )
        .join("\n");
}

/** The fields in one line, or each in its own; null: it is something else. */
export function protobuf(data: Uint8Array, hasSchema: boolean, inLine: boolean): string | null {
    const found = fields(hasSchema ? behindSchema(data) : data);
    return found === null || found.length === 0 ? null : inLine ? line(found) : lines(found);
}
