// The schema type, and the parts that the sections of the network schema share.

import type { Schema } from '@heddle/api/internal/config/check-shape'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'

type DefaultPath = keyof typeof DEFAULTS

export const withDefault = (path: DefaultPath, schema: Schema): Schema => ({
  ...schema,
  description: `${schema.description ?? ''} Default: ${describe(DEFAULTS[path].value)}. ${DEFAULTS[path].reason}`.trim(),
})

function describe(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

/** Names of organizations, nodes and identities, which become part of file names and certificates. */
export const NAME: Schema = {
  type: 'string',
  pattern: '^[A-Za-z][A-Za-z0-9._-]*$',
  patternAdvice: "start with a letter, and use only letters, digits, '.', '_' and '-'",
  maxLength: 64,
}
export const NAMES: Schema = { type: 'array', items: NAME, minItems: 1, uniqueItems: true }
export const COUNT = (maximum: number): Schema => ({ type: 'integer', minimum: 1, maximum })
/** A size of up to 100 MiB, which is Fabric's largest message. */
export const BYTES = (description: string): Schema => ({ ...COUNT(100 * 1024 * 1024), description })
export const FRACTION: Schema = { type: 'number', minimum: 0.01, maximum: 0.99 }
export const MSP_ID: Schema = { type: 'string', pattern: '^[A-Za-z0-9._-]+$', maxLength: 64 }

const PLUGIN_OBJECT: Schema = { code: true }

/** The plugin's own schema checks its options. */
export const PLUGIN_OPTIONS: Schema = { type: 'object', additionalProperties: {}, description: "The plugin's own options." }

export function plugin(path: DefaultPath, description: string): Schema {
  return withDefault(path, pluginChoice(description))
}

export function pluginChoice(description: string, more: Schema['properties'] = {}, required = ['use']): Schema {
  const use: Schema = {
    anyOf: [
      {
        type: 'string',
        minLength: 1,
        description: 'Name of a built-in plugin, a short name such as raft, a package, or a path.',
      },
      PLUGIN_OBJECT,
    ],
  }
  return {
    description,
    anyOf: [
      { type: 'string', minLength: 1 },
      {
        type: 'object',
        properties: { use, options: PLUGIN_OPTIONS, ...more },
        required,
        additionalProperties: false,
      },
      PLUGIN_OBJECT,
    ],
  }
}

export const ADDRESS: Schema = {
  type: 'string',
  pattern: '^(\\[[0-9A-Fa-f:.]+\\]|[A-Za-z0-9._-]+):[0-9]{1,5}$',
  patternAdvice: 'write HOST:PORT, such as localhost:7051',
  maxLength: 260,
  description: 'host:port; an IPv6 host in brackets.',
}

/** A listener: one address, or an object with the advertised address, the listen address and `more`. */
export function listener(description: string, more: Schema['properties'] = {}): Schema {
  const properties = {
    address: { ...ADDRESS, description: 'The advertised host:port, to which others connect.' },
    listen: { ...ADDRESS, description: 'The local host:port to listen on, such as 0.0.0.0:7050. Default: the same as address.' },
    ...more,
  }
  return { description, anyOf: [ADDRESS, { type: 'object', additionalProperties: false, required: ['address'], properties }] }
}

export const FILE: Schema = { type: 'string', minLength: 1, description: 'Path of a PEM file.' }
