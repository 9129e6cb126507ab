/** The values of each dimension. */
export type Dimensions = Readonly<Record<string, readonly string[]>>

/** One value of each dimension. */
export type Combination<D extends Dimensions> = { readonly [Name in keyof D]: D[Name][number] }

/** Returns the pairs of values, from two different dimensions, that occur together in none of the combinations. */
export function uncoveredPairs<D extends Dimensions>(dimensions: D, combinations: readonly Combination<D>[]): string[] {
  const values = Object.entries(dimensions).map(([name, all]) => all.map((value) => ({ name, value })))
  return values
    .flatMap((firsts, i) =>
      firsts.flatMap((first) =>
        values
          .slice(i + 1)
          .flat()
          .map((second) => [first, second]),
      ),
    )
    .filter((pair) => !combinations.some((combination) => pair.every(({ name, value }) => combination[name] === value)))
    .map((pair) => pair.map(({ name, value }) => `${name} ${value}`).join(' with '))
}
