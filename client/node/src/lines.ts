import { SuperClusterError } from "./errors.js";

const NEWLINE = 0x0a;

/** Splits a byte stream into lines, in linear time. A character can be split between chunks. */
export class LineSplitter {
  readonly #limit: number;
  #parts: Buffer[] = [];
  #size = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Returns the lines that the chunk completes, without those that are blank. */
  *push(chunk: Buffer): Generator<string> {
    let start = 0;
    for (let end; (end = chunk.indexOf(NEWLINE, start)) >= 0; start = end + 1) {
      this.#append(chunk.subarray(start, end));
      const line = this.rest();
      if (line) yield line;
    }
    if (start < chunk.length) this.#append(chunk.subarray(start));
  }

  /** Removes and returns the text after the last newline. */
  rest(): string {
    const text = Buffer.concat(this.#parts, this.#size).toString();
    this.#parts = [];
    this.#size = 0;
    return text.trim();
  }

  #append(part: Buffer): void {
    this.#size += part.length;
    if (this.#size > this.#limit) throw new SuperClusterError("too-large", `a line exceeds ${this.#limit} bytes`);
    this.#parts.push(part);
  }
}
