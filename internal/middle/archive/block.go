package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// An object is a sequence of blocks, so that segments are merged by joining them, without a key. Numbers are little
// endian:
//
//	offset  0  magic    "RDAR"
//	        4  version  u8   blockVersion
//	        5  flags    u8   1: the payload is encrypted
//	        6  zero     u16
//	        8  first    u64  the index of the first entry; in a base, the offset in the snapshot
//	       16  last     u64  the index of the last entry; in a base, its index
//	       24  mark     u64  of the entry before the first; in a base, of its entry
//	       32  length   u32  of the payload
//	       36  CRC32C   u32  of the bytes before it and the payload
//	       40  payload       one zstd frame, inside an age file if it is encrypted
const (
	blockMagic       = "RDAR"
	blockVersion     = 1
	blockHeaderBytes = 40
	flagEncrypted    = 1

	// A block ends with the entry that takes it to blockBytesGoal before compression, so blockBytesMax is far off.
	// In a base, every block but the last has exactly that size, which lets its offsets be checked without a key.
	blockBytesGoal = 1 << 20
	blockBytesMax  = 128 << 20
)

// Errors of reading an object.
var (
	ErrDamaged = errors.New("it is damaged")
	ErrVersion = errors.New("a newer version of Redoubt has written it; use that version")
	ErrKey     = errors.New("it is encrypted")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

type block struct {
	first, last, mark uint64
	encrypted         bool
	payload           []byte
}

// packer makes blocks, on one goroutine.
type packer struct {
	to   Recipients
	zstd *zstd.Encoder
}

func newPacker(to Recipients) packer {
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(blockBytesGoal), zstd.WithLowerEncoderMem(true), zstd.WithZeroFrames(true))
	return packer{to, e} // Only invalid options fail.
}

// unpacker opens blocks, on one goroutine.
type unpacker struct {
	keys Identities
	zstd *zstd.Decoder
}

func newUnpacker(keys Identities) unpacker {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(blockBytesMax), zstd.WithDecoderConcurrency(1))
	return unpacker{keys, d}
}

// appendBlock appends a block with b's numbers and the content raw.
func (p packer) appendBlock(dst []byte, b block, raw []byte) ([]byte, error) {
	start := len(dst)
	dst = append(append(dst, blockMagic...), blockVersion, 0, 0, 0)
	for _, n := range [...]uint64{b.first, b.last, b.mark, 0} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	if len(p.to.keys) == 0 {
		dst = p.zstd.EncodeAll(raw, dst)
	} else {
		dst[start+5] = flagEncrypted
		out := bytes.NewBuffer(dst)
		w, err := age.Encrypt(out, p.to.keys...)
		if err == nil {
			_, err = w.Write(p.zstd.EncodeAll(raw, nil))
			err = errors.Join(err, w.Close())
		}
		if err != nil {
			return nil, fmt.Errorf("encrypt: %w", err)
		}
		dst = out.Bytes()
	}
	header, payload := dst[start:start+blockHeaderBytes], dst[start+blockHeaderBytes:]
	binary.LittleEndian.PutUint32(header[32:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(header[36:], checksum(header, payload))
	return dst, nil
}

func checksum(header, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(header[:36], castagnoli), castagnoli, payload)
}

// splitBlocks returns the blocks of an object once it has verified their checksums. There is at least one.
func splitBlocks(object []byte) ([]block, error) {
	var out []block
	le := binary.LittleEndian
	for rest := object; len(rest) > 0 || len(out) == 0; {
		at := len(object) - len(rest)
		if len(rest) < blockHeaderBytes || int64(le.Uint32(rest[32:])) > int64(len(rest)-blockHeaderBytes) {
			return nil, fmt.Errorf("%w: the block at byte %d is incomplete", ErrDamaged, at)
		}
		payload := rest[blockHeaderBytes:][:le.Uint32(rest[32:])]
		if string(rest[:4]) != blockMagic || le.Uint32(rest[36:]) != checksum(rest, payload) {
			return nil, fmt.Errorf("%w: the checksum of the block at byte %d does not match", ErrDamaged, at)
		}
		if rest[4] != blockVersion || rest[5]&^flagEncrypted != 0 {
			return nil, ErrVersion
		}
		out = append(out, block{le.Uint64(rest[8:]), le.Uint64(rest[16:]), le.Uint64(rest[24:]), rest[5] != 0, payload})
		rest = rest[blockHeaderBytes+len(payload):]
	}
	return out, nil
}

// open returns the block's content in memory of its own.
func (u unpacker) open(b block) ([]byte, error) {
	packed := b.payload
	if b.encrypted {
		if len(u.keys) == 0 {
			return nil, fmt.Errorf("%w, and no private key was given", ErrKey)
		}
		r, err := age.Decrypt(bytes.NewReader(packed), u.keys...)
		if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
			return nil, fmt.Errorf("%w for another key than the one that was given", ErrKey)
		}
		if err == nil {
			packed, err = io.ReadAll(r)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
	}
	raw, err := u.zstd.DecodeAll(packed, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return raw, nil
}

// The content of a segment's block is { type u8  term uvarint  length uvarint  data }*. Each record is the next entry,
// except for one of typeDigest, whose data are a Digest in JSON.
const typeDigest = 255

func appendRecord(dst []byte, e Entry) []byte {
	dst = binary.AppendUvarint(append(dst, e.Type), e.Term)
	return append(binary.AppendUvarint(dst, uint64(len(e.Data))), e.Data...)
}

// cutRecord decodes the first record of raw, which is not empty. The entry has no index, and points into raw.
func cutRecord(raw []byte) (e Entry, rest []byte, ok bool) {
	term, n := binary.Uvarint(raw[1:])
	if n <= 0 {
		return e, nil, false
	}
	length, m := binary.Uvarint(raw[1+n:])
	if m <= 0 || length > uint64(len(raw)-1-n-m) {
		return e, nil, false
	}
	rest = raw[1+n+m:]
	return Entry{Term: term, Type: raw[0], Data: rest[:length:length]}, rest[length:], true
}
