const encoder = new TextEncoder();

/** Returns the size of `text` in UTF-8. `Buffer.byteLength` does not exist in browsers. */
export function byteLength(text: string): number {
  return encoder.encode(text).length;
}
