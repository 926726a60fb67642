// Bindings to the system's compression libraries, the same ones that libknet uses. Each call converts one packet in
// memory. Libraries are loaded on first use, which throws if they are missing. Their state is allocated once where the
// library allows it. Only decoders that check every length are used, and their working memory is bounded here.

import { bindFunctions, NativeMemory } from './native.js'

/**
 * A compression library's two operations. Buffers are passed as numeric addresses, so calls allocate nothing in
 * JavaScript.
 */
export interface Codec {
  /**
   * Returns the number of bytes written to `to`, which must have room for `compressedBytesMax(length)`; 0 or less if
   * the library failed or the result would be no shorter. The meaning of `level` depends on the library.
   */
  compress(from: number, length: number, to: number, level: number): number
  /** Returns the number of bytes written to `to`; 0 or less if the output exceeds `room` or the input is invalid. */
  decompress(from: number, length: number, to: number, room: number): number
}

/** The worst-case compressed size. Only lzo, which takes no output limit, ever reaches it. */
export function compressedBytesMax(length: number): number {
  return length + Math.ceil(length / 16) + 67
}

/** A 64-bit number that functions read and write, such as the length of an output. */
class Cell {
  readonly #memory = new NativeMemory(8)
  readonly address = this.#memory.address

  get value(): number {
    return this.#memory.words[0]!
  }

  set(value: number): void {
    this.#memory.setSize(0, value)
  }
}

interface Zlib {
  compress2(to: number, toLength: number, from: number, length: number, level: number): number
  uncompress(to: number, toLength: number, from: number, length: number): number
}

const Z_OK = 0

/** Loads the zlib codec. Its compression levels are 0 to 9, or -1 for the library's default. */
export function openZlib(): Codec {
  const zlib = bindFunctions<Zlib>('libz.so.1', {
    compress2: ['int', ['size_t', 'size_t', 'size_t', 'size_t', 'int']],
    uncompress: ['int', ['size_t', 'size_t', 'size_t', 'size_t']],
  })
  const written = new Cell()
  return {
    compress: (from, length, to, level) => {
      written.set(length - 1)
      return zlib.compress2(to, written.address, from, length, level) === Z_OK ? written.value : 0
    },
    decompress: (from, length, to, room) => {
      written.set(room)
      return zlib.uncompress(to, written.address, from, length) === Z_OK ? written.value : 0
    },
  }
}

interface Lz4 {
  LZ4_compress_fast(from: number, to: number, length: number, room: number, acceleration: number): number
  LZ4_sizeofStateHC(): number
  LZ4_compress_HC_extStateHC(
    state: number,
    from: number,
    to: number,
    length: number,
    room: number,
    level: number,
  ): number
  LZ4_decompress_safe(from: number, to: number, length: number, room: number): number
}

function loadLz4(): Lz4 {
  return bindFunctions<Lz4>('liblz4.so.1', {
    LZ4_compress_fast: ['int', ['size_t', 'size_t', 'int', 'int', 'int']],
    LZ4_sizeofStateHC: ['int', []],
    LZ4_compress_HC_extStateHC: ['int', ['size_t', 'size_t', 'size_t', 'int', 'int', 'int']],
    LZ4_decompress_safe: ['int', ['size_t', 'size_t', 'int', 'int']],
  })
}

/** Loads the lz4 codec. Its level is an acceleration factor: higher values compress faster but less. */
export function openLz4(): Codec {
  const lz4 = loadLz4()
  return {
    compress: (from, length, to, level) => lz4.LZ4_compress_fast(from, to, length, length - 1, level),
    decompress: (from, length, to, room) => lz4.LZ4_decompress_safe(from, to, length, room),
  }
}

export function openLz4Hc(): Codec {
  const lz4 = loadLz4()
  let state: NativeMemory | undefined
  return {
    compress: (from, length, to, level) => {
      state ??= new NativeMemory(lz4.LZ4_sizeofStateHC())
      return lz4.LZ4_compress_HC_extStateHC(state.address, from, to, length, length - 1, level)
    },
    decompress: (from, length, to, room) => lz4.LZ4_decompress_safe(from, to, length, room),
  }
}

type LzoFunction = (from: number, length: number, to: number, toLength: number, work: number) => number

interface Lzo {
  __lzo_init_v2(version: number, ...sizes: readonly number[]): number
  lzo1x_1_compress: LzoFunction
  lzo1x_1_11_compress: LzoFunction
  lzo1x_1_12_compress: LzoFunction
  lzo1x_1_15_compress: LzoFunction
  lzo1x_999_compress: LzoFunction
  lzo1x_decompress_safe: LzoFunction
}

const LZO_OK = 0
/** The largest working memory that any of the lzo encoders needs. */
const LZO_WORK_BYTES = 14 * 16384 * 2
const LZO_FUNCTION = ['int', ['size_t', 'size_t', 'size_t', 'size_t', 'size_t']] as const

/**
 * Loads the lzo2 codec. Its level selects one of five encoders: 11, 12, 15, 999, or the default encoder for any other
 * number.
 */
export function openLzo2(): Codec {
  const lzo = bindFunctions<Lzo>('liblzo2.so.2', {
    __lzo_init_v2: ['int', ['uint', ...new Array<string>(9).fill('int')]],
    lzo1x_1_compress: LZO_FUNCTION,
    lzo1x_1_11_compress: LZO_FUNCTION,
    lzo1x_1_12_compress: LZO_FUNCTION,
    lzo1x_1_15_compress: LZO_FUNCTION,
    lzo1x_999_compress: LZO_FUNCTION,
    lzo1x_decompress_safe: LZO_FUNCTION,
  })
  // The arguments are type sizes for an ABI check; -1 skips the check.
  if (lzo.__lzo_init_v2(1, -1, -1, -1, -1, -1, -1, -1, -1, -1) !== LZO_OK)
    throw new Error('liblzo2 cannot be initialised')
  const encoders = new Map([
    [11, lzo.lzo1x_1_11_compress],
    [12, lzo.lzo1x_1_12_compress],
    [15, lzo.lzo1x_1_15_compress],
    [999, lzo.lzo1x_999_compress],
  ])
  const work = new NativeMemory(LZO_WORK_BYTES)
  const written = new Cell()
  return {
    compress: (from, length, to, level) => {
      const encode = encoders.get(level) ?? lzo.lzo1x_1_compress
      if (encode(from, length, to, written.address, work.address) !== LZO_OK) return 0
      return written.value < length ? written.value : 0
    },
    decompress: (from, length, to, room) => {
      written.set(room)
      return lzo.lzo1x_decompress_safe(from, length, to, written.address, 0) === LZO_OK ? written.value : 0
    },
  }
}

interface Lzma {
  lzma_lzma_preset(options: number, preset: number): number
  lzma_stream_buffer_encode(
    filters: number,
    check: number,
    allocator: 0,
    from: number,
    length: number,
    to: number,
    position: number,
    room: number,
  ): number
  lzma_stream_buffer_decode(
    memoryLimit: number,
    flags: number,
    allocator: 0,
    from: number,
    position: number,
    length: number,
    to: number,
    toPosition: number,
    room: number,
  ): number
}

const LZMA_OK = 0
const LZMA_CHECK_NONE = 0
const LZMA_FILTER_LZMA2 = 0x21
/**
 * The buffer size for struct lzma_options_lzma, with room to spare. The struct's first field is the 32-bit dictionary
 * size.
 */
const LZMA_OPTIONS_BYTES = 256
/**
 * The LZMA dictionary size, which fits the largest packet. The presets use up to 64 MiB, which would be cleared for
 * every packet.
 */
const LZMA_DICTIONARY_BYTES = 65536
/**
 * The LZMA decoder's memory limit. It fits the largest preset that peers use (64 MiB); packets that need more are
 * rejected.
 */
const LZMA_MEMORY_MAX = 66 * 1024 * 1024

/** Loads the lzma codec. Its compression levels are 0 to 9. */
export function openLzma(): Codec {
  const lzma = bindFunctions<Lzma>('liblzma.so.5', {
    lzma_lzma_preset: ['uint8_t', ['size_t', 'uint32_t']],
    lzma_stream_buffer_encode: ['int', ['size_t', 'int', 'size_t', 'size_t', 'size_t', 'size_t', 'size_t', 'size_t']],
    lzma_stream_buffer_decode: [
      'int',
      ['size_t', 'uint32_t', 'size_t', 'size_t', 'size_t', 'size_t', 'size_t', 'size_t', 'size_t'],
    ],
  })
  const options = new NativeMemory(LZMA_OPTIONS_BYTES)
  // Two lzma_filter structs, each a 64-bit id and a pointer to options. The second terminates the list.
  const filters = new NativeMemory(32)
  filters.setSize(0, LZMA_FILTER_LZMA2)
  filters.setPointer(8, options.address)
  filters.words.fill(0xffffffff, 4, 6)
  const [memory, position, written] = [new Cell(), new Cell(), new Cell()]
  let preset = -1
  return {
    compress: (from, length, to, level) => {
      if (level !== preset) {
        if (level < 0 || lzma.lzma_lzma_preset(options.address, level) !== 0) return 0
        options.words[0] = LZMA_DICTIONARY_BYTES
        preset = level
      }
      written.set(0)
      const status = lzma.lzma_stream_buffer_encode(
        filters.address,
        LZMA_CHECK_NONE,
        0,
        from,
        length,
        to,
        written.address,
        length - 1,
      )
      return status === LZMA_OK ? written.value : 0
    },
    decompress: (from, length, to, room) => {
      // Reset the memory limit: the library overwrites it with the required amount when it is exceeded.
      memory.set(LZMA_MEMORY_MAX)
      position.set(0)
      written.set(0)
      const status = lzma.lzma_stream_buffer_decode(
        memory.address,
        0,
        0,
        from,
        position.address,
        length,
        to,
        written.address,
        room,
      )
      return status === LZMA_OK ? written.value : 0
    },
  }
}

interface Bzip2 {
  BZ2_bzBuffToBuffCompress(
    to: number,
    toLength: number,
    from: number,
    length: number,
    blocks: number,
    verbosity: number,
    work: number,
  ): number
  BZ2_bzBuffToBuffDecompress(
    to: number,
    toLength: number,
    from: number,
    length: number,
    small: number,
    verbosity: number,
  ): number
}

const BZ_OK = 0

/** Offset of the block size digit in the stream header, 'BZh1' to 'BZh9'. */
const BZ_SIZE_AT = 3
const BZ_SMALLEST = 0x31
const BZ_LARGEST = 0x39

/**
 * Loads the bzip2 codec. Its level is the block size in units of 100 000 bytes. A packet fits into the smallest block,
 * so all levels are equivalent. A few bytes can claim to fill a large block and take long to reject, so every stream is
 * decoded as level 1. `bytesMax` is the maximum length of a compressed input.
 */
export function openBzip2(bytesMax: number): Codec {
  const { memcpy } = bindFunctions<{ memcpy(to: number, from: number, length: number): number }>(null, {
    memcpy: ['size_t', ['size_t', 'size_t', 'size_t']],
  })
  const copy = new NativeMemory(bytesMax)
  const bzip2 = bindFunctions<Bzip2>('libbz2.so.1', {
    BZ2_bzBuffToBuffCompress: ['int', ['size_t', 'size_t', 'size_t', 'uint', 'int', 'int', 'int']],
    BZ2_bzBuffToBuffDecompress: ['int', ['size_t', 'size_t', 'size_t', 'uint', 'int', 'int']],
  })
  const written = new Cell()
  return {
    compress: (from, length, to) => {
      written.set(length - 1)
      return bzip2.BZ2_bzBuffToBuffCompress(to, written.address, from, length, 1, 0, 0) === BZ_OK ? written.value : 0
    },
    decompress: (from, length, to, room) => {
      if (length <= BZ_SIZE_AT || length > bytesMax) return 0
      memcpy(copy.address, from, length)
      const size = copy.bytes[BZ_SIZE_AT]!
      if (size > BZ_SMALLEST && size <= BZ_LARGEST) copy.bytes[BZ_SIZE_AT] = BZ_SMALLEST
      written.set(room)
      const status = bzip2.BZ2_bzBuffToBuffDecompress(to, written.address, copy.address, length, 0, 0)
      return status === BZ_OK ? written.value : 0
    },
  }
}

interface Zstd {
  ZSTD_createCCtx(): number
  ZSTD_createDCtx(): number
  ZSTD_compressCCtx(context: number, to: number, room: number, from: number, length: number, level: number): number
  ZSTD_decompressDCtx(context: number, to: number, room: number, from: number, length: number): number
}

export function openZstd(): Codec {
  const zstd = bindFunctions<Zstd>('libzstd.so.1', {
    ZSTD_createCCtx: ['size_t', []],
    ZSTD_createDCtx: ['size_t', []],
    // Error codes are just below 2^64, so they are negative when read as signed integers.
    ZSTD_compressCCtx: ['int64_t', ['size_t', 'size_t', 'size_t', 'size_t', 'size_t', 'int']],
    ZSTD_decompressDCtx: ['int64_t', ['size_t', 'size_t', 'size_t', 'size_t', 'size_t']],
  })
  const encoder = zstd.ZSTD_createCCtx()
  const decoder = zstd.ZSTD_createDCtx()
  if (encoder === 0 || decoder === 0) throw new Error('libzstd is out of memory')
  return {
    compress: (from, length, to, level) => zstd.ZSTD_compressCCtx(encoder, to, length - 1, from, length, level),
    decompress: (from, length, to, room) => zstd.ZSTD_decompressDCtx(decoder, to, room, from, length),
  }
}
