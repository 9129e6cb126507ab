import { expect, it } from 'vitest'
import { withoutCredentials } from './credentials.ts'

it.each([
  ['token', 'hunter2', '(not shown)'],
  ['DB_PASS', 'hunter2', '(not shown)'],
  ['key', '-----BEGIN EC PRIVATE KEY-----', '(not shown)'],
  ['url', 'postgres://me:hun/t@er2@db/state', 'postgres://me:(not shown)@db/state'],
  ['url', 'postgres://db/state?password=hunter2&ssl=1', 'postgres://db/state?password=(not shown)&ssl=1'],
  ['url', 'host=db password=hunter2', 'host=db password=(not shown)'],
  ['url', 'postgres://me@db:5432/state', 'postgres://me@db:5432/state'],
  ['url', 'postgres://me:2/hunter@db/state', 'postgres://me:(not shown)@db/state'],
])('shows %s: %s as %s', (name, value, shown) => expect(withoutCredentials(name, value)).toBe(shown))
