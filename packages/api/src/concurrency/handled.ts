const ignore = (): void => {}

/**
 * Marks a promise's rejection as handled, so that not awaiting it cannot terminate the process. A caller that awaits it
 * still receives the error.
 */
export function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(ignore)
  return promise
}
