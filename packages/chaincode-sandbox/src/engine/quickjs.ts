import { readFileSync } from 'node:fs'
import { type Counter, meter } from './meter.ts'

/** The address of a JavaScript value in the engine's memory. Its owner must free it. */
export type Handle = number

interface Global {
  value: number
}

/** The exports of quickjs-wasi that the sandbox uses, and the counters that the meter adds. */
export interface QuickJs extends Readonly<Record<Counter, Global>> {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number }
  readonly __stack_pointer: Global
  _initialize(): void
  wasm_malloc(bytes: number): number
  wasm_free(address: number): void
  qjs_init(): number
  qjs_set_max_stack_size(bytes: number): void
  qjs_run_gc(): void
  qjs_get_allocated_size(): number
  qjs_set_gc_threshold(bytes: number): void
  qjs_eval(code: number, length: number, fileName: number, flags: number): Handle
  qjs_call(callee: Handle, self: Handle, count: number, args: number): Handle
  qjs_call_constructor(callee: Handle, count: number, args: number): Handle
  qjs_execute_pending_job(): number
  qjs_get_exception(): Handle
  qjs_throw(error: Handle): Handle
  qjs_free_value(value: Handle): void
  qjs_free_cstring(address: number): void
  qjs_get_global(): Handle
  qjs_get_undefined(): Handle
  qjs_get_null(): Handle
  qjs_get_true(): Handle
  qjs_get_false(): Handle
  qjs_new_number(value: number): Handle
  qjs_new_string(address: number, length: number): Handle
  qjs_new_uint8_array(address: number, length: number): Handle
  qjs_new_array(): Handle
  qjs_new_object(): Handle
  qjs_new_error(): Handle
  qjs_new_host_function(name: number, length: number, parameters: number): Handle
  qjs_is_exception(value: Handle): number
  qjs_is_undefined(value: Handle): number
  qjs_is_null(value: Handle): number
  qjs_is_bool(value: Handle): number
  qjs_is_number(value: Handle): number
  qjs_is_string(value: Handle): number
  qjs_is_array(value: Handle): number
  qjs_get_class_id(value: Handle): number
  qjs_get_bool(value: Handle): number
  qjs_get_float64(value: Handle): number
  qjs_get_string_len(value: Handle, lengthOut: number): number
  qjs_get_typed_array_buffer(value: Handle, offsetOut: number, lengthOut: number, elementBytesOut: number): Handle
  qjs_get_array_buffer(value: Handle, lengthOut: number): number
  qjs_get_own_property_names(object: Handle): Handle
  qjs_get_prop_string(object: Handle, name: number): Handle
  qjs_get_prop_uint32(object: Handle, index: number): Handle
  qjs_set_prop_uint32(object: Handle, index: number, value: Handle): number
  qjs_define_prop_string(object: Handle, name: number, value: Handle, flags: number): number
}

// TypeScript declares WebAssembly only together with the DOM.
declare const WebAssembly: {
  Module: new (binary: Uint8Array) => object
  Instance: new (module: object, imports: object) => { readonly exports: QuickJs }
}

/** The only two ways in which the engine reaches the outside. */
export interface EngineImports {
  /** Handles a call of the host function. `args` is the address of `count` handles. */
  call(count: number, args: number): Handle
  /** Writes the time, in nanoseconds, to an address. */
  writeTime(address: number): void
}

const WASI_NOT_SUPPORTED = 52

/** Returns the metered WebAssembly.Module of QuickJS. */
export function compileEngine(): object {
  return new WebAssembly.Module(meter(readFileSync(new URL(import.meta.resolve('quickjs-wasi/quickjs.wasm')))))
}

/** Creates an instance of QuickJS. It has no files, no entropy and no module loader, and its time zone is UTC. */
export function instantiate(compiled: object, imports: EngineImports): QuickJs {
  const zero = (): number => 0
  const unsupported = (): number => WASI_NOT_SUPPORTED
  return new WebAssembly.Instance(compiled, {
    env: {
      host_call: (_name: number, _length: number, _self: Handle, count: number, args: number) => imports.call(count, args),
      host_get_timezone_offset: zero,
      host_interrupt: zero,
      host_promise_rejection: zero,
      host_module_normalize: zero,
      host_module_load: zero,
    },
    wasi_snapshot_preview1: {
      clock_time_get: (_clock: number, _precision: bigint, address: number) => {
        imports.writeTime(address)
        return 0
      },
      random_get: zero,
      fd_close: unsupported,
      fd_fdstat_get: unsupported,
      fd_seek: unsupported,
      fd_write: unsupported,
    },
  }).exports
}
