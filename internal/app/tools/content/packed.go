package content

import (
	"encoding/binary"
	"errors"

	"github.com/zeebo/xxh3"
)

// Packed is a Value in a fraction of its memory, for tools that keep millions. It compares and prints like the Value,
// but of Err it keeps only the text, and the deadlines of fields can only be compared exactly. The zero Packed stands
// for an absent key. The encoding never leaves the process.
type Packed struct{ data string }

// Pack returns the value in its compact form.
func (v Value) Pack() Packed {
	if !v.Exists() && v.Err == nil {
		return Packed{}
	}
	p := make(packer, 0, 512).text(v.Type).number(v.ExpireAt).sum(v.sum).number(int64(v.size)).number(int64(v.parts))
	hasRarities := v.Err != nil || v.Caveat() != "" || v.fields.count > 0 || v.bucketSum != xxh3.Uint128{}
	p = p.flag(hasRarities)
	if hasRarities {
		p = p.text(v.estimate).sum(v.bucketSum).flag(v.hidesBucket)
		p = p.number(int64(v.fields.count)).number(v.fields.first).sum(v.fields.sum).flag(v.Err != nil)
	}
	if v.Err != nil {
		p = p.text(v.Err.Error())
	}
	for _, part := range v.sample {
		p = p.text(part.name).text(part.text).word(part.sum)
	}
	return Packed{string(p)}
}

// Exists reports whether the key was found.
func (p Packed) Exists() bool { return p.data != "" && p.data[0] != 0 }

// IsString reports whether the key holds a string.
func (p Packed) IsString() bool { return p.Exists() && (&unpacker{p.data}).text() == "string" }

// Brief returns the value without its sample, which is cheap, and enough to compare it.
func (p Packed) Brief() Value {
	u := unpacker{p.data}
	return u.brief()
}

// Equal is that of the values.
func (p Packed) Equal(o Packed) bool {
	if p == o {
		return p.Brief().Err == nil
	}
	return p.Brief().Equal(o.Brief())
}

// Unpack returns the value with its sample.
func (p Packed) Unpack() Value {
	u := unpacker{p.data}
	v := u.brief()
	for u.rest != "" {
		v.sample = append(v.sample, part{u.text(), u.text(), u.word()})
	}
	return v
}

type packer []byte

func (p packer) number(n int64) packer     { return binary.AppendVarint(p, n) }
func (p packer) word(n uint64) packer      { return binary.LittleEndian.AppendUint64(p, n) }
func (p packer) sum(s xxh3.Uint128) packer { return p.word(s.Hi).word(s.Lo) }
func (p packer) text(s string) packer      { return append(p.number(int64(len(s))), s...) }

func (p packer) flag(set bool) packer {
	if set {
		return p.number(1)
	}
	return p.number(0)
}

type unpacker struct{ rest string }

func (u *unpacker) take(n int) string {
	taken := u.rest[:n]
	u.rest = u.rest[n:]
	return taken
}

func (u *unpacker) number() int64 {
	if first := u.rest[0]; first < 0x80 && first%2 == 0 { // Most numbers are from 0 to 63.
		u.rest = u.rest[1:]
		return int64(first / 2)
	}
	n, length := binary.Varint([]byte(u.rest[:min(len(u.rest), binary.MaxVarintLen64)]))
	u.take(length)
	return n
}

func (u *unpacker) word() uint64      { return binary.LittleEndian.Uint64([]byte(u.take(8))) }
func (u *unpacker) sum() xxh3.Uint128 { return xxh3.Uint128{Hi: u.word(), Lo: u.word()} }
func (u *unpacker) text() string      { return u.take(int(u.number())) }
func (u *unpacker) flag() bool        { return u.number() != 0 }

func (u *unpacker) brief() Value {
	if u.rest == "" {
		return Value{}
	}
	v := Value{Type: u.text(), ExpireAt: u.number(), sum: u.sum(), size: int(u.number()), parts: int(u.number())}
	if hasRarities := u.flag(); !hasRarities {
		return v
	}
	v.estimate = u.text()
	v.bucketSum = u.sum()
	v.hidesBucket = u.flag()
	v.fields = fieldDeadlines{count: int(u.number()), first: u.number(), sum: u.sum()}
	if hasError := u.flag(); hasError {
		v.Err = errors.New(u.text())
	}
	return v
}
