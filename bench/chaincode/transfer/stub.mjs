import { defineChaincode } from '@heddle/core'
import transfer from './transfer.cjs'

export default defineChaincode({ transfer })
