const PREFIX = 'order by '

/**
 * Returns the time after which orderers refuse a transaction, in epoch milliseconds. A chaincode sets it by responding with the
 * message `order by ` and a time as `Date.prototype.toISOString` writes it, such as `order by 2027-01-08T09:44:35.006Z`.
 * Any other message sets no deadline.
 */
export function orderingDeadlineOf(message: string): number | undefined {
  if (!message.startsWith(PREFIX)) return undefined
  const text = message.slice(PREFIX.length)
  const time = Date.parse(text)
  // `Date.parse` accepts many other forms, some of them in the local time zone, and turns February 30 into March 2.
  return !Number.isNaN(time) && new Date(time).toISOString() === text ? time : undefined
}
