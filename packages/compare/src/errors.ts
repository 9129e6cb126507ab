import { errorFamily } from '@heddle/api/utilities'

/** Errors of `@heddle/compare`. What goes wrong with a plugin is no error, but part of its results. */
export class CompareError extends errorFamily('CompareError', {
  COMPARE_BAD_OPTIONS: {
    duty: 'fix-input',
    meaning: 'A comparison was given an unknown scenario or fault, or a value outside its range. The message names it.',
  },
}) {}
