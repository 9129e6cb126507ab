import type { Answers } from './answers.ts'

/** The questions that Heddle answers differently, with its answer. docs/reference/fabric-compatibility.md has the reasons. */
const DIFFERENCES: readonly (readonly [RegExp, string])[] = [
  [/^from (oldest|newest),/, 'INVALID_ARGUMENT'],
  [/^of (channel|chaincode) ''/, 'INVALID_ARGUMENT'],
  [/after silent$/, 'middle@5 last@5 newest@7 next@8 later@9'],
  [/after invalid$/, 'last@5 newest@7 next@8 later@9'],
  [/^Org1 down: submit by anyone$/, 'FAILED_PRECONDITION from [Org1MSP]'],
]

/** Drops the wording of errors. */
export function outcomes(answers: Answers): Answers {
  return Object.fromEntries(Object.entries(answers).map(([question, answer]) => [question, answer.split(' | ')[0]!]))
}

export function expectedOfHeddle(recorded: Answers): Answers {
  const differently = (question: string) => DIFFERENCES.find(([pattern]) => pattern.test(question))?.[1]
  return Object.fromEntries(
    Object.entries(outcomes(recorded)).map(([question, answer]) => [question, differently(question) ?? answer]),
  )
}
