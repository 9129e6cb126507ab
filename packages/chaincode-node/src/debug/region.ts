// Shows some code another time zone and locale. Those of the process cannot be used for that: the zone is shared with the application's
// own code, and Node reads the locale only at its start.

import { intercept } from './intercept.ts'

/** A default locale and time zone. */
export interface Region {
  readonly locale: string
  /** An IANA name, or the offset from UTC as `+HH:MM` or `-HH:MM`. */
  readonly timeZone: string
}

/** Returns the region of the calling code, which is about to use it in the function `source`, or undefined for that of the process. */
export type RegionOf = (source: string) => Region | undefined

type Methods = Record<string, (this: unknown, ...args: unknown[]) => unknown>

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const FIELDS = ['FullYear', 'Month', 'Date', 'Hours', 'Minutes', 'Seconds']
/** The texts that `Date.parse` does not read as local time: an ISO date without a time, and whatever names a zone or an offset. */
const ABSOLUTE_TIME = /^([+-]\d\d)?\d{4}(-\d\d){0,2}$|(\d|\b)(Z|UTC?|GMT|[ECMP][SD]T)\b|:\d\d(\.\d+)?\s*[+-]\d/i

const offsetFormats = new Map<string, Intl.DateTimeFormat>()

/** Returns the region's offset from UTC at a time, as `+HH:MM` or `-HH:MM`. */
function offsetAt({ timeZone }: Region, time: number): string {
  if (!offsetFormats.has(timeZone))
    offsetFormats.set(timeZone, new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }))
  // The format throws for a time that is not valid.
  return /[+-]\d\d:\d\d/.exec(offsetFormats.get(timeZone)!.format(new Date(time).getTime() || 0))![0]
}

function offsetMs(region: Region, time: number): number {
  return -Date.parse(`1970-01-01T00:00${offsetAt(region, time)}`)
}

/** Returns the time whose fields in the region are the UTC fields of `local`. One that is skipped or repeated gets the earlier offset. */
function fromLocal(local: number, region: Region): number {
  const offsets = [offsetMs(region, local - DAY_MS), offsetMs(region, local + DAY_MS)]
  return local - (offsets.find((offset) => offsetMs(region, local - offset) === offset) ?? offsets[0]!)
}

/** Returns the arguments with which the real `Date` constructor makes the date that it would make of `args` in the region. */
export function dateArguments(args: unknown[], source: string, regionOf: RegionOf): unknown[] {
  const isLocal = args.length > 1 || (typeof args[0] === 'string' && !ABSOLUTE_TIME.test(args[0]))
  const region = isLocal ? regionOf(source) : undefined
  if (region === undefined) return args
  const fieldsAsUtc =
    args.length > 1 ? Date.UTC(...(args as [number])) : Date.parse(`${args[0]}${/\dT\d/.test(`${args[0]}`) ? '' : ' '}Z`)
  return [fromLocal(fieldsAsUtc, region)]
}

/** Intercepts the functions that use the default zone or locale, except the `Date` constructor. Returns the functions that restore them. */
export function interceptRegion(regionOf: RegionOf): (() => void)[] {
  return [...interceptZone(regionOf), ...interceptLocale(regionOf)]
}

function interceptZone(regionOf: RegionOf): (() => void)[] {
  const dates = Date.prototype as unknown as Methods
  /** The UTC fields of `local` are those that `date` has in the region. */
  const method = (name: string, emulate: (local: Date, region: Region, date: Date, args: unknown[]) => unknown) =>
    intercept(dates, name, {
      apply(real, date: Date, args) {
        const region = Number.isNaN(date.getTime()) ? undefined : regionOf(`${name}()`)
        return region ? emulate(new Date(date.getTime() + offsetMs(region, +date)), region, date, args) : real.apply(date, args)
      },
    })
  const day = (local: Date) => local.toUTCString().replace(/(\w+), (\d+) (\w+) (\S+).*/, '$1 $3 $2 $4')
  const time = (local: Date, region: Region, date: Date) =>
    `${local.toUTCString().slice(-12)}${offsetAt(region, +date).replace(':', '')}`
  return [
    ...[...FIELDS, 'Day'].map((field) => method(`get${field}`, (local) => dates[`getUTC${field}`]!.call(local))),
    ...FIELDS.map((field) =>
      method(`set${field}`, (local, region, date, args) =>
        date.setTime(fromLocal(Number(dates[`setUTC${field}`]!.apply(local, args)), region)),
      ),
    ),
    method('getYear', (local) => local.getUTCFullYear() - 1900),
    method('getTimezoneOffset', (_, region, date) => -offsetMs(region, +date) / MINUTE_MS),
    method('toDateString', day),
    method('toTimeString', time),
    method('toString', (local, region, date) => `${day(local)} ${time(local, region, date)}`),
    intercept(Date, 'parse', {
      apply(real, _, [text]) {
        const [parsed] = dateArguments([String(text)], 'Date.parse()', regionOf)
        return typeof parsed === 'string' ? real(parsed) : parsed
      },
    }),
  ]
}

function interceptLocale(regionOf: RegionOf): (() => void)[] {
  /** `at` is the position of the argument `locales`, which the options follow. */
  const localize = (owner: object, name: string, at = 0) => {
    const withDefaults = (args: unknown[]): unknown[] => {
      const [locales = [], options] = args.slice(at) as [unknown, Intl.DateTimeFormatOptions | undefined]
      // The word `default` is a common way to write no locale.
      const lacksLocale = [locales].flat().every((each) => each === 'default')
      const lacksZone = (owner === Date.prototype || name === 'DateTimeFormat') && options?.timeZone === undefined
      const region = lacksLocale || lacksZone ? regionOf(owner === Intl ? `Intl.${name}()` : `${name}()`) : undefined
      if (region === undefined) return args
      const leading = Array.from({ length: at }, (_, i) => args[i])
      return [...leading, lacksLocale ? region.locale : locales, lacksZone ? { ...options, timeZone: region.timeZone } : options]
    }
    return intercept(owner as Methods, name, {
      apply: (real, self, args) => real.apply(self, withDefaults(args)),
      construct: (Real, args, newTarget) => Reflect.construct(Real, withDefaults(args), newTarget),
    })
  }
  const formats = Object.getOwnPropertyNames(Intl).filter((name) => 'supportedLocalesOf' in (Intl as unknown as Methods)[name]!)
  return [
    ...formats.map((name) => localize(Intl, name)),
    ...[Number.prototype, BigInt.prototype].map((owner) => localize(owner, 'toLocaleString')),
    ...['', 'Date', 'Time'].map((part) => localize(Date.prototype, `toLocale${part}String`)),
    ...['Lower', 'Upper'].map((size) => localize(String.prototype, `toLocale${size}Case`)),
    localize(String.prototype, 'localeCompare', 1),
  ]
}
