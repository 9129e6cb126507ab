/** Returns a function that starts the task on its first call, and gives every caller the same result. */
export function once<T>(task: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined
  return () => (result ??= task())
}
