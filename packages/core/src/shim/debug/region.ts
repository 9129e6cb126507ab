// Shows some code another time zone and locale. Those of the process cannot be used for that: the zone is shared with the application's
// own code, and Node reads the locale only at its start.

import { intercept } from './intercept.ts'

/** A default locale, and a time zone without daylight saving time. */
export interface Region {
  readonly locale: string
  /** The offset from UTC, as `+HH:MM` or `-HH:MM`. */
  readonly timeZone: string
}

/** Returns the region of the calling code, which is about to use it in the function `source`, or undefined for that of the process. */
export type RegionOf = (source: string) => Region | undefined

type Methods = Record<string, (this: unknown, ...args: unknown[]) => unknown>

const MINUTE_MS = 60_000
const FIELDS = ['FullYear', 'Month', 'Date', 'Hours', 'Minutes', 'Seconds']
/** The texts that `Date.parse` does not read as local time: an ISO date without a time, and whatever names a zone or an offset. */
const ABSOLUTE_TIME = /^([+-]\d\d)?\d{4}(-\d\d){0,2}$|(\d|\b)(Z|UTC?|GMT|[ECMP][SD]T)\b|:\d\d(\.\d+)?\s*[+-]\d/i

function offsetMs({ timeZone }: Region): number {
  return -Date.parse(`1970-01-01T00:00${timeZone}`)
}

/** Returns the arguments with which the real `Date` constructor makes the date that it would make of `args` in the region. */
export function dateArguments(args: unknown[], source: string, regionOf: RegionOf): unknown[] {
  const isLocal = args.length > 1 || (typeof args[0] === 'string' && !ABSOLUTE_TIME.test(args[0]))
  const region = isLocal ? regionOf(source) : undefined
  if (region === undefined) return args
  const fieldsAsUtc =
    args.length > 1 ? Date.UTC(...(args as [number])) : Date.parse(`${args[0]}${/\dT\d/.test(`${args[0]}`) ? '' : ' '}Z`)
  return [fieldsAsUtc - offsetMs(region)]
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
        return region ? emulate(new Date(date.getTime() + offsetMs(region)), region, date, args) : real.apply(date, args)
      },
    })
  const day = (local: Date) => local.toUTCString().replace(/(\w+), (\d+) (\w+) (\S+).*/, '$1 $3 $2 $4')
  const time = (local: Date, { timeZone }: Region) => `${local.toUTCString().slice(-12)}${timeZone.replace(':', '')}`
  return [
    ...[...FIELDS, 'Day'].map((field) => method(`get${field}`, (local) => dates[`getUTC${field}`]!.call(local))),
    ...FIELDS.map((field) =>
      method(`set${field}`, (local, region, date, args) =>
        date.setTime(Number(dates[`setUTC${field}`]!.apply(local, args)) - offsetMs(region)),
      ),
    ),
    method('getTimezoneOffset', (_, region) => -offsetMs(region) / MINUTE_MS),
    method('toDateString', day),
    method('toTimeString', time),
    method('toString', (local, region) => `${day(local)} ${time(local, region)}`),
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
