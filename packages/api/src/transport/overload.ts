/**
 * How far the process is overloaded, according to measurements of the process itself. From 0 to 1 a pressure bears on anonymous
 * callers, and from 1 to 2 on members too.
 */
export interface Pressure {
  readonly memory: number
  /** The delay of the event loop. */
  readonly delay: number
}

/** Something that holds resources for callers, and can take them back. */
interface Sheddable {
  /**
   * Ends the calls or connections that the current pressure leaves no room for.
   *
   * @param elapsedMs the time since the last measurement
   * @returns whether it still holds anything. If not, it is no longer watched.
   */
  shed(elapsedMs: number): boolean
}

/** The source of the measurements. */
export interface OverloadMonitor {
  /** Measures the process if a measurement is due. A flood can keep timers from running, so servers call this as data arrives. */
  poll(): void
  countClosedConnection(): void
}

/** The fraction of a limit that is left at the highest pressure. It is not 0, so that modest callers are always served. */
const MIN_FRACTION = 1 / 8

/** Returns the fraction of a limit that is left, which falls as the pressure goes from 0 to 1. */
export const fractionAt = (pressure: number): number => MIN_FRACTION ** Math.min(1, Math.max(0, pressure))

/**
 * Passes the measured pressure on to the budgets and connection limits of all servers, which shrink with it. The model is Envoy's
 * overload manager with scaled triggers.
 */
class OverloadManager {
  /** Undefined while no network of the process has a data folder or a configured listener. There is then no pressure. */
  monitor: OverloadMonitor | undefined
  pressure: Pressure = { memory: 0, delay: 0 }
  private readonly watched = new Set<Sheddable>()

  /** Includes something in the shedding, until it reports that it holds nothing. */
  watch(sheddable: Sheddable): void {
    if (this.monitor !== undefined) this.watched.add(sheddable)
  }

  /** Takes a new measurement, and sheds accordingly. */
  update(pressure: Pressure, elapsedMs: number): void {
    this.pressure = pressure
    for (const each of this.watched) if (!each.shed(elapsedMs)) this.watched.delete(each)
  }
}

/** The overload manager of this thread. All servers share it, as they share the memory and the event loop. */
export const overload: OverloadManager = new OverloadManager()
