/** Keeps the `limit` smallest of the items that are added, holding at most twice as many. */
export class Smallest<T> {
  readonly #limit: number
  readonly #compare: (a: T, b: T) => number
  #items: T[] = []
  /** The largest item that is kept, once one has been dropped. */
  #largest: T | undefined

  constructor(limit: number, compare: (a: T, b: T) => number) {
    this.#limit = limit
    this.#compare = compare
  }

  add(item: T): void {
    if (this.#largest !== undefined && this.#compare(item, this.#largest) > 0) return
    if (this.#items.push(item) >= 2 * this.#limit) this.#trim()
  }

  /** Removes the items and returns them in ascending order. `isComplete` is false if any was dropped. */
  take(): { readonly items: readonly T[]; readonly isComplete: boolean } {
    this.#trim()
    const taken = { items: this.#items, isComplete: this.#largest === undefined }
    this.#items = []
    this.#largest = undefined
    return taken
  }

  #trim(): void {
    this.#items.sort(this.#compare)
    if (this.#items.length <= this.#limit) return
    this.#items.length = this.#limit
    this.#largest = this.#items.at(-1)
  }
}
