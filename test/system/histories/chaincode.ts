// The chaincode of random histories. It runs the steps in its argument and returns what it observed. It also runs in
// worker threads.
import type { ChaincodeStub } from '@heddle/sdk'
import type { KeyValue, PageResult, QueryPromise } from '@heddle/sdk/types'
import { digest, expand, MAX_PAGES, NOT_DEPLOYED_YET, numberIn, type Step, show } from './script.ts'

/** Aborts the transaction. Any other error is recorded as an observation. */
class Thrown extends Error {}

type Seen = readonly [key: string, value: string]

async function collect(query: AsyncIterable<KeyValue>, limit = Number.POSITIVE_INFINITY): Promise<Seen[]> {
  const seen: Seen[] = []
  if (limit === 0) return seen
  for await (const { key, value } of query) if (seen.push([key, show(value)]) === limit) break
  return seen
}

async function pages(next: (bookmark: string) => QueryPromise<PageResult, KeyValue>): Promise<unknown[]> {
  const seen: unknown[] = []
  let bookmark = ''
  do {
    const { iterator, metadata } = await next(bookmark)
    const page: Seen[] = []
    for (let each = await iterator.next(); !each.done; each = await iterator.next())
      page.push([each.value.key, show(each.value.value)])
    await iterator.close()
    seen.push([page, metadata.fetchedRecordsCount, metadata.bookmark])
    // A range ends with an empty bookmark, and a rich query with an empty page.
    bookmark = page.length === 0 ? '' : metadata.bookmark
  } while (bookmark !== '' && seen.length < MAX_PAGES)
  return seen
}

async function step(stub: ChaincodeStub, version: string, [what, ...args]: Step): Promise<unknown> {
  const [first, second, third] = args as unknown as [string, string, string]
  switch (what) {
    case 'get':
      return show(await stub.getState(first))
    case 'many':
      return (await stub.getMultipleStates(args[0] as string[])).map(show)
    case 'put':
      return void (await stub.putState(first, Buffer.from(expand(second))))
    case 'delete':
      return void (await stub.deleteState(first))
    case 'add': {
      const sum = numberIn(show(await stub.getState(first))) + Number(second)
      await stub.putState(first, Buffer.from(String(sum)))
      return sum
    }
    case 'range':
      return collect(stub.getStateByRange(first, second), Number(third))
    case 'digest': {
      const seen = digest(await collect(stub.getStateByRange(first, second)))
      await stub.putState(third, Buffer.from(seen))
      return seen
    }
    case 'pages':
      return pages((bookmark) => stub.getStateByRangeWithPagination(first, second, Number(third), bookmark))
    case 'put composite':
      return void (await stub.putState(stub.createCompositeKey(first, args[1] as string[]), Buffer.from(expand(third))))
    case 'composites':
      return collect(stub.getStateByPartialCompositeKey(first, args[1] as string[]))
    case 'composite pages':
      return pages((bookmark) =>
        stub.getStateByPartialCompositeKeyWithPagination(first, args[1] as string[], Number(third), bookmark),
      )
    case 'set policy':
      return void (await stub.setStateValidationParameter(first, second === null ? null : Buffer.from(second, 'base64')))
    case 'policy':
      return Buffer.from((await stub.getStateValidationParameter(first)) ?? []).toString('base64')
    case 'event':
      return stub.setEvent(first, Buffer.from(second))
    case 'history': {
      const seen: unknown[] = []
      for await (const { txId, value, isDelete } of stub.getHistoryForKey(first)) seen.push([txId, show(value), isDelete])
      return seen
    }
    case 'find':
      return collect(stub.getQueryResult(JSON.stringify({ selector: { color: first } })))
    case 'find pages': {
      const query = JSON.stringify({ selector: { color: first } })
      return pages((bookmark) => stub.getQueryResultWithPagination(query, Number(second), bookmark))
    }
    case 'private put':
      return void (await stub.putPrivateData(first, second, Buffer.from(expand(third))))
    case 'private purge':
      return void (await stub.purgePrivateData(first, second))
    case 'private set policy':
      return void (await stub.setPrivateDataValidationParameter(
        first,
        second,
        third === null ? null : Buffer.from(third, 'base64'),
      ))
    case 'private hash':
      return (await stub.getPrivateDataHash(first, second)).toString('hex')
    case 'private get':
      return show(await stub.getPrivateData(first, second))
    case 'private range':
      return collect(stub.getPrivateDataByRange(first, '', ''))
    case 'call': {
      const { status, message, payload } = await stub.invokeChaincode(first, ['run', JSON.stringify(args[2])], second)
      return [status, status === 200 ? JSON.parse(payload.toString()) : message]
    }
    case 'together':
      return Promise.all((args[0] as unknown as Step[]).map((each) => attempt(stub, version, each)))
    case 'version':
      return version
    case 'throw':
      throw new Thrown(first)
  }
}

async function attempt(stub: ChaincodeStub, version: string, next: Step): Promise<unknown> {
  try {
    return (await step(stub, version, next)) ?? null
  } catch (error) {
    if (error instanceof Thrown || NOT_DEPLOYED_YET.test((error as Error).message)) throw error
    // All endorsers must get the same error message, whichever runtime runs the chaincode.
    return ['!', (error as Error).message]
  }
}

function ofVersion(version: string) {
  return {
    async invoke(stub: ChaincodeStub): Promise<string> {
      const seen: unknown[] = []
      for (const next of JSON.parse(stub.getStringArgs()[1]!) as Step[]) seen.push(await attempt(stub, version, next))
      return JSON.stringify(seen)
    },
  }
}

export const v1 = ofVersion('1')
export const v2 = ofVersion('2')
export const v3 = ofVersion('3')
