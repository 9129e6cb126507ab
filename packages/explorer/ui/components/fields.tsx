// Fields of the ledger. Their content is hostile, so it only ever becomes text nodes and URL-encoded parts of local links.

import type { Height } from '@heddle/api/state-db'
import type { IdentityView, KeyView } from '@heddle/sdk/inspect'
import { Anchor, Badge, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { Link } from 'wouter'
import { usePaths } from '../api.ts'
import { parseIndexKey } from '../index-key.ts'

/** Longer names are cut in lists and links. */
const NAME_LENGTH = 120

export function To({ href, children }: { readonly href: string; readonly children: ReactNode }) {
  return (
    <Anchor component={Link} href={href} underline="always" inherit>
      {children}
    </Anchor>
  )
}

/** Text from the ledger, with its invisible characters spelled out. */
export function Data({ children, length = NAME_LENGTH }: { readonly children: string; readonly length?: number }) {
  const text = children.length > length ? `${children.slice(0, length)}…` : children
  return (
    <span className="data">
      {text.replace(/[\p{Cc}\p{Cf}]/gu, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`)}
    </span>
  )
}

export function Status({ status }: { readonly status: string }) {
  return <span className={`status ${status === 'VALID' ? 'good' : 'bad'}`}>{status}</span>
}

export function Time({ time }: { readonly time: string | undefined }) {
  return (
    time && (
      <time dateTime={time} title="As stated by the client" style={{ whiteSpace: 'nowrap' }}>
        {new Date(time).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' })}
      </time>
    )
  )
}

export function Identity({ identity: { name, mspId } }: { readonly identity: IdentityView }) {
  return (
    <div>
      <Data>{mspId || '(none)'}</Data>{' '}
      <Text span c="dimmed">
        <Data>{name}</Data>
      </Text>
    </div>
  )
}

/** A version, which links to the transaction that wrote it. */
export function Version({ at }: { readonly at: Height }) {
  return (
    <To href={usePaths().position(at)}>
      block {at.blockNumber}, transaction {at.txNumber}
    </To>
  )
}

/** A key. A composite key is shown as its object type and attributes. */
export function KeyText({ text }: { readonly text: string }) {
  if (text.length < 2 || !text.startsWith('\0') || !text.endsWith('\0')) return <Data>{text || '(empty)'}</Data>
  const [type = '', ...attributes] = text.slice(1, -1).split('\0')
  return (
    <>
      <Badge component="span" variant="default" tt="none" radius="sm" mr={6} title="The object type of a composite key">
        <Data>{type}</Data>
      </Badge>
      <Data>{attributes.join(' › ')}</Data>
    </>
  )
}

/** The keys that `@heddle/contract` keeps beside the rows of tables, by their start. */
const LIBRARY_KEYS = Object.entries({
  'heddle/catalog/': "the list of a table's indexes",
  'heddle/index/': 'an index entry',
  'heddle/cursor/': 'how far an index is filled',
  '\0heddle.total\0': 'the folded total of a counter',
  '\0heddle.addition\0': 'an addition to a counter',
})

/** Explains a key that the author of a typed contract did not write. */
export function KeyPurpose({ text }: { readonly text: string }) {
  const purpose = LIBRARY_KEYS.find(([start]) => text.startsWith(start))?.[1]
  const entry = parseIndexKey(text)
  return (
    purpose && (
      <Text span display="block" c="dimmed" size="xs">
        Kept by the contract library: {purpose}
        {entry && (
          <>
            {' '}
            of <Data>{`${[entry.table, ...entry.record].join(' › ')}, for ${entry.values.join(', ')}`}</Data>
          </>
        )}
      </Text>
    )
  )
}

/** A key with its chaincode and collection. It links to its value, unless only its hash is known. */
export function Key({ of: key }: { readonly of: KeyView }) {
  const paths = usePaths()
  return (
    <span>
      <Text span c="dimmed">
        <Data>{key.collection === undefined ? key.chaincode : `${key.chaincode} › ${key.collection}`}</Data>{' '}
      </Text>
      {key.isHash ? (
        <Data length={21}>{`hash ${key.key}`}</Data>
      ) : (
        <To href={paths.key(key)}>
          <KeyText text={key.key} />
        </To>
      )}
      <KeyPurpose text={key.key} />
    </span>
  )
}

export function bytesText(bytes: number): string {
  if (bytes < 1024) return `${bytes} ${bytes === 1 ? 'byte' : 'bytes'}`
  return bytes < 2 ** 20 ? `${(bytes / 1024).toFixed(1)} KiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`
}
