import { errorFamily } from '../model/errors.ts'

/** An invalid configuration, rejected before anything starts. `data.problems` lists each problem with its path and line. */
export class ConfigError extends errorFamily('ConfigError', {
  CONFIG_FILE_UNREADABLE: { duty: 'fix-input', meaning: 'The configuration file cannot be read.' },
  CONFIG_SYNTAX: {
    duty: 'fix-config',
    meaning: 'The configuration file is not valid YAML or JSON; the message has line and column.',
  },
  CONFIG_INVALID: {
    duty: 'fix-config',
    meaning:
      'An option is unknown, missing or out of range. Each problem names its path and, for an unknown option, the closest valid name.',
  },
  CONFIG_CONTRADICTION: {
    duty: 'fix-config',
    meaning: 'Two options contradict each other, or an option refers to something that is not defined.',
  },
  CONFIG_DIFFERS_FROM_LEDGER: {
    duty: 'fix-config',
    meaning:
      'The configuration differs from the ledger in the data folder. The ledger takes precedence: revert the file, or submit a config update.',
  },
}) {}
