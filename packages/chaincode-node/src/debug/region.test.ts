import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { Perturbation } from './perturbation.ts'

const perturbed = <T>(code: () => T, direction: 1 | -1 = 1) => new Perturbation(direction).run(code, new AbortController().signal)

function probe(): unknown[] {
  const date = new Date(Date.UTC(2030, 0, 31, 22, 30, 15))
  const set = (change: (copy: Date) => number) => change(new Date(date))
  const texts = [
    '2030-01-05',
    '2030-01',
    '2030-01-05T10:00',
    '2030-01-05 10:00:00',
    '2030-01-05T10:00Z',
    '2030-01-05T10:00:00.5-03:00',
  ]
  const older = ['Jan 5 2030', '1/5/2030 10:00 PM', 'Jan  5 10:00:00 2030 GMT', 'Jan 5 2030 10:00 EST', '2030-1-5', 'nonsense']
  return [
    [
      date.getFullYear(),
      (date as Date & { getYear(): number }).getYear(),
      date.getMonth(),
      date.getDate(),
      date.getDay(),
      date.getHours(),
      date.getMinutes(),
      date.getTimezoneOffset(),
    ],
    [set((copy) => copy.setHours(0, 0, 0, 0)), set((copy) => copy.setMonth(2)), set((copy) => copy.setDate(1))],
    // The clocks go back on April 7 and forward on September 29, each at 2:45 standard time.
    [2, 3, 4].flatMap((hour) => [+new Date(2030, 3, 7, hour), +new Date(2030, 8, 29, hour)]),
    [set((copy) => copy.setMonth(6)), new Date(2030, 6).getTimezoneOffset(), String(new Date(2030, 6)).slice(0, 33)],
    [+new Date(2030, 0), +new Date(99, 0, 1, 2), +new Date(String(date)), String(new Date(Number.NaN))],
    [...texts, ...older].map((text) => [Date.parse(text), +new Date(text)].join()),
    [date.toDateString(), date.toTimeString().slice(0, 17), `${date}`.slice(0, 33)],
    [date.toLocaleString(), date.toLocaleTimeString('en-GB'), date.toLocaleDateString([], { timeZone: 'UTC' })],
    [new Intl.DateTimeFormat().format(date), Intl.NumberFormat().format(1234.5), [1234.5, 5n].toLocaleString()],
  ]
}

it('shows code what a process in that zone and locale sees', async () => {
  const env = { TZ: 'Pacific/Chatham', LC_ALL: 'tr_TR.UTF-8' }
  const real = execFileSync(process.execPath, ['-p', `JSON.stringify((${probe})())`], { env, encoding: 'utf8' })
  expect(await perturbed(probe)).toEqual(JSON.parse(real))
})

it('leaves other code alone, and restores everything', async () => {
  const members = () => [Date.parse, Date.prototype.getHours, Intl.Collator, String.prototype.localeCompare]
  const [before, seen] = [members(), probe()]
  const release = Promise.withResolvers<void>()
  const running = perturbed(() => release.promise, -1)
  expect(probe()).toEqual(seen)
  release.resolve()
  await running
  expect(members()).toEqual(before)
})
