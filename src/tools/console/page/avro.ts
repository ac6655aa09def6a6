// Avro's binary format, read with the schema that it was written with. It becomes the text of JSON,
// so that long numbers keep every digit.

type Named = { [name: string]: Schema };
export type Schema =
    | string
    | Schema[]
    | {
          type: Schema;
          name?: string;
          namespace?: string;
          logicalType?: string;
          fields?: { name: string; type: Schema }[];
          symbols?: string[];
          items?: Schema;
          values?: Schema;
          size?: number;
      };

const DEPTH = 64,
    ITEMS = 1e5; // of all lists: some items have no bytes

class Broken extends Error {}

/** Types may be used by their names, wherever in the schema they are explained. */
function collect(schema: Schema, names: Named, space = ""): Named {
    if (Array.isArray(schema)) {
        schema.forEach((one) => collect(one, names, space));
    } else if (typeof schema === "object") {
        const own = schema.namespace ?? space;
        if (schema.name) {
            names[schema.name] = schema;
            names[own + "." + schema.name] = schema;
        }
        schema.fields?.forEach((field) => collect(field.type, names, own));
        for (const part of [schema.type, schema.items, schema.values]) {
            if (typeof part === "object") {
                collect(part, names, own);
            }
        }
    }
    return names;
}

class Decoder {
    private at = 0;
    private items = 0;

    constructor(
        private readonly data: DataView,
        private readonly names: Named,
    ) {}

    isAtEnd(): boolean {
        return this.at === this.data.byteLength;
    }

    private take(length: number): DataView {
        if (!(length >= 0 && length <= this.data.byteLength - this.at)) {
            throw new Broken();
        }
        this.at += length;
        return new DataView(this.data.buffer, this.data.byteOffset + this.at - length, length);
    }

    private long(): bigint {
        let value = 0n;
        for (let shift = 0n; shift < 70n; shift += 7n) {
            const byte = this.take(1).getUint8(0);
            value |= BigInt(byte & 127) << shift;
            if (byte < 128) {
                return (value >> 1n) ^ -(value & 1n);
            }
        }
        throw new Broken();
    }

    private text(): string {
        return JSON.stringify(new TextDecoder().decode(this.take(Number(this.long()))));
    }

    private hex(length: number): string {
        const part = this.take(length);
        const bytes = Array.from({ length }, (_, i) => part.getUint8(i));
        return '"' + bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("") + '"';
    }

    private time(kind: string | undefined): string {
        const value = this.long(),
            ms = Number(kind === "timestamp-micros" ? value / 1000n : value);
        return /^timestamp-mi(lli|cro)s$/.test(kind ?? "") && Math.abs(ms) < 8e15
            ? JSON.stringify(new Date(ms).toISOString())
            : String(value);
    }

    /** Lists come in blocks; a negative number of items has the length of its block behind it. */
    private list(item: () => string): string {
        const all: string[] = [];
        for (let left = this.long(); left !== 0n; left = this.long()) {
            if (left < 0n) {
                left = -left;
                this.long();
            }
            for (; left > 0n; left--) {
                if (++this.items > ITEMS) {
                    throw new Broken();
                }
                all.push(item());
            }
        }
        return all.join(",");
    }

    private simple(type: string, kind?: string): string | null {
        switch (type) {
            case "null":
                return "null";
            case "boolean":
                return String(this.take(1).getUint8(0) !== 0);
            case "int":
            case "long":
                return this.time(kind);
            case "float":
                return String(Number(this.take(4).getFloat32(0, true).toPrecision(7)));
            case "double":
                return String(this.take(8).getFloat64(0, true));
            case "string":
                return this.text();
            case "bytes":
                return this.hex(Number(this.long()));
        }
        return null;
    }

    read(schema: Schema | undefined, depth = 0): string {
        const next = (inner: Schema | undefined): string => this.read(inner, depth + 1);
        if (schema === undefined || depth > DEPTH) {
            throw new Broken();
        }
        if (Array.isArray(schema)) {
            return next(schema[Number(this.long())]);
        }
        if (typeof schema === "string") {
            return this.simple(schema) ?? next(this.names[schema]);
        }
        switch (schema.type) {
            case "record":
            case "error": {
                const fields = schema.fields ?? [];
                return `{${fields.map((f) => JSON.stringify(f.name) + ":" + next(f.type)).join()}}`;
            }
            case "enum":
                return JSON.stringify(schema.symbols?.[Number(this.long())] ?? null);
            case "fixed":
                return this.hex(schema.size ?? -1);
            case "array":
                return `[${this.list(() => next(schema.items))}]`;
            case "map":
                return `{${this.list(() => this.text() + ":" + next(schema.values))}}`;
        }
        return typeof schema.type === "string"
            ? (this.simple(schema.type, schema.logicalType) ?? next(this.names[schema.type]))
            : next(schema.type);
    }
}

/** Null: the data was written with another schema, or is cut. */
export function avro(schema: Schema, data: Uint8Array): string | null {
    const view = new DataView(data.buffer, data.byteOffset, data.length);
    const decoder = new Decoder(view, collect(schema, {}));
    try {
        const found = decoder.read(schema);
        return decoder.isAtEnd() ? found : null;
    } catch (error) {
        if (error instanceof Broken) {
            return null;
        }
        throw error;
    }
}
