/** The names that the compiler accepts for a network. `createNetwork` infers them; by default, any name compiles. */
export interface NetworkNames {
  readonly organization: string
  readonly channel: string
  readonly chaincode: string
}

/** Accepts the name `Given` if it is one of `Known`, or if it is not a literal and so can be checked only at run time. */
export type KnownName<Given extends string, Known extends string> = string extends Given
  ? Given
  : Given extends Known
    ? Given
    : Known
