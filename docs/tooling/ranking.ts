// Decides which results a query gets, and in which order. It runs in the browser, and search.ts indexes with the same terms.
import MiniSearch, { type SearchResult } from 'minisearch'
import { stemmer } from 'stemmer'

const STOP_WORDS = new Set(
  'a an and are as at be by can did do does for from how i in into is it its me my of on or that the to what when which why with you your'.split(
    ' ',
  ),
)

/** Words that the documentation does not use, or that the stemmer does not connect. Each group is indexed as its first word. */
const SYNONYMS = new Map(
  [
    'database db',
    'postgresql postgres',
    'kubernetes k8s',
    'go golang',
    'configuration config',
    'certificate cert certs',
    'transaction tx',
    'organization org',
    'prove proof proofs',
    'recover recovery',
    'deploy deployment',
    'synchronize sync syncing',
    'page paging pagination paginate',
    'revoke revocation',
    'renew rotate rotation',
    'delete remove erase gdpr',
    'started quickstart',
    'downgrade rollback',
    'authenticate login',
  ].flatMap((group) => group.split(' ').map((word, _, [first]) => [word, first!] as const)),
)

const wordsOf = (text: string): string[] => text.match(/[\p{L}\d_]+/gu) ?? []

function termOf(word: string): string | undefined {
  const lower = word.toLowerCase()
  return STOP_WORDS.has(lower) ? undefined : stemmer(SYNONYMS.get(lower) ?? lower)
}

const termsOf = (text: string): string[] => wordsOf(text).flatMap((word) => termOf(word) ?? [])

export const INDEX_OPTIONS = {
  fields: ['title', 'titles', 'summary', 'text'],
  // A name such as `verifyReceipt` or `EVENTS_UNAVAILABLE` is indexed both whole and word by word. A query is not split like that.
  tokenize: (text: string) =>
    wordsOf(text).flatMap((word) => [...new Set([word, ...word.split(/_|(?<=[a-z]{2})(?=[A-Z][a-z])/)])]),
  processTerm: termOf,
}

/** Pages that explain a task come before pages that list facts. The first pattern that matches applies. */
const WEIGHTS: readonly [RegExp, number][] = [
  [/\/(changelog|contents)\.html/, 0.2],
  [/\/api\/|\/errors\.html|\/configuration\.html/, 0.4],
  [/\/plugins\/|\/test\/|\/cli\.html/, 0.7],
  [/\/guides\//, 1.6],
  [/\/(getting-started|glossary|tutorials|concepts)[/.]/, 1.3],
]

function weightOf(
  { id, title, titles, queryTerms, match }: SearchResult,
  query: string,
  rarity: ReadonlyMap<string, number>,
): number {
  // A reader who types a name, such as `holdLease`, `Contract.submit` or `heddle up`, wants its entry in the reference.
  const isName = /^[\w.]+$/.test(query) && /[A-Z_.]/.test(query)
  const isNamed = isName && `.${titles.at(-1)}.${title.replace('()', '')}`.endsWith(`.${query}`)
  const isCommand = title === query && title.startsWith('heddle ')
  const kind = isNamed || isCommand ? 5 : (WEIGHTS.find(([pattern]) => pattern.test(id))?.[1] ?? 1)
  const total = (terms: string[]) => terms.reduce((sum, term) => sum + rarity.get(term)!, 0)
  const queryShare = total(queryTerms) / total([...rarity.keys()])
  const heading = termsOf(title)
  const headingShare = heading.filter((term) => rarity.has(term)).length / (heading.length || 1)
  // If a page's summary has the query's words, the whole page is about them.
  const summaryShare = total(queryTerms.filter((term) => match[term]?.includes('summary'))) / total([...rarity.keys()])
  // A result should have all words of the query, above all the rare ones, and its heading should have few others.
  return kind * queryShare ** 3 * (1 + (headingShare * queryShare) ** 2) * (1 + 2 * summaryShare ** 2)
}

function rank(index: MiniSearch, query: string): SearchResult[] {
  const byScore = (a: SearchResult, b: SearchResult) => b.score - a.score
  const found = index.search(query, {
    tokenize: wordsOf,
    boost: { title: 3, summary: 0.1, titles: 1, text: 1 },
    // The last word may be unfinished, and a long word may be misspelled.
    prefix: (_, position, terms) => position === terms.length - 1,
    fuzzy: (term) => (term.length > 5 ? 1 : false),
    weights: { prefix: 0.3, fuzzy: 0.2 },
    // By default, one mention in a long table counts almost as much as one in a short introduction.
    bm25: { k: 1.2, b: 0.7, d: 0.1 },
  })
  const uses = new Map<string, number>()
  for (const term of found.flatMap(({ queryTerms }) => queryTerms)) uses.set(term, (uses.get(term) ?? 0) + 1)
  const rarity = new Map([...uses].map(([term, count]) => [term, Math.log(1 + index.documentCount / count)]))
  // Each further result from one page counts less, so that no page fills the list. The API reference counts as one page.
  const counts = new Map<string, number>()
  // The search box highlights the keys of `match`, which would otherwise be stems.
  const match = Object.fromEntries(wordsOf(query).flatMap((word) => (termOf(word) === undefined ? [] : [[word, []]])))
  return found
    .map((result) => ({ ...result, match, score: result.score * weightOf(result, query, rarity) }))
    .sort(byScore)
    .map((result) => {
      const page = result.id.replace(/(?<=\/api\/).*|#.*/, '')
      counts.set(page, (counts.get(page) ?? 0) + 1)
      return { ...result, score: result.score / counts.get(page)! }
    })
    .sort(byScore)
}

/** Has the part of MiniSearch's interface that the theme's search box uses. */
export default {
  loadJSON(json: string) {
    const index = MiniSearch.loadJSON(json, INDEX_OPTIONS)
    return { search: (query: string) => rank(index, query.trim()) }
  },
}
