/**
 * Reads a stream to its end, and returns its bytes.
 *
 * @param tooLarge creates the error that is thrown as soon as the stream has had more than `maxBytes`
 * @param onGrown receives the number of bytes so far after each chunk
 */
export async function readAtMost(
  chunks: AsyncIterable<Uint8Array>,
  maxBytes: number,
  tooLarge: () => Error,
  onGrown?: (bytes: number) => void,
): Promise<Buffer> {
  const kept: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    bytes += chunk.length
    if (bytes > maxBytes) throw tooLarge()
    kept.push(chunk)
    onGrown?.(bytes)
  }
  return Buffer.concat(kept)
}
