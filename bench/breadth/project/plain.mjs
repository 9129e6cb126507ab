import { defineChaincode } from '@heddle/sdk'
import { records } from './functions.mjs'

export default defineChaincode(records)
