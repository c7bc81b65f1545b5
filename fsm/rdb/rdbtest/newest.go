package rdbtest

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// Length encodes a length in its longest form.
func Length(n uint64) []byte { return binary.BigEndian.AppendUint64([]byte{0x81}, n) }

// Texts encodes strings without compression.
func Texts(all ...string) (b []byte) {
	for _, s := range all {
		if len(s) < 64 {
			b = append(b, byte(len(s)))
		} else {
			b = append(b, Length(uint64(len(s)))...)
		}
		b = append(b, s...)
	}
	return b
}

// listpack encodes a short listpack as a text. An element is a short string or an integer below 128.
func listpack(elements ...any) []byte {
	var b []byte
	for _, e := range elements {
		if s, ok := e.(string); ok {
			b = append(append(append(b, 0x80|byte(len(s))), s...), byte(len(s)+1))
		} else {
			b = append(b, byte(e.(int)), 1)
		}
	}
	return Texts(string(slices.Concat([]byte{byte(len(b) + 7), 0, 0, 0, byte(len(elements)), 0}, b, []byte{0xFF})))
}

// Bitmap returns a value of type rdb.Bitmap with one bucket, which is given as 16-bit words.
func Bitmap(bytes uint64, words ...uint16) []byte {
	roaring, _ := binary.Append([]byte{1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}, binary.LittleEndian, words)
	return append(Length(bytes), Texts(string(roaring))...)
}

// NewestSample is a value in an encoding that only rdb.Reader.KnowsNewest admits.
type NewestSample struct {
	NewerSample
	// Only is "file" or "payload" if the encoding is not used in both.
	Only string
	// Texts is as in Value. It is nil if the value is unsupported, and Lacking then describes it.
	Texts   []string
	Lacking string
}

// Payload returns the value as DUMP does.
func (n *NewestSample) Payload() string { return Seal(append([]byte{n.Type}, n.Body...), n.Version) }

// TemplateRecord is the template of the hashes in NewestValues.
func TemplateRecord() []byte { return append([]byte{0xF2, 7, 2}, Texts("age", "name")...) }

// NewestValues returns a sample of each such encoding.
func NewestValues() []NewestSample {
	redis := func(name string, t rdb.Type, body ...[]byte) NewerSample {
		return NewerSample{Name: name, Magic: "REDIS0017", Version: 17, Type: byte(t), Body: slices.Concat(body...)}
	}
	const block = 8192
	zeros := func(n int) string { return strings.Repeat("\x00", n) }
	hash, deadline := []string{"age", "12", "name", "bob"}, []byte{0, 0, 0, 0, 0, 2, 0, 0}
	dense := append([]uint16{12346, 0, 1, 0, 0, 8191, 16, 0}, slices.Repeat([]uint16{0x0201}, block/2)...)
	return []NewestSample{
		{redis("a packed hash in a file", rdb.HashTemplatePackFile, listpack(7, 12, "bob")), "file", hash, ""},
		{redis("a hash in a file", rdb.HashTemplateFile, []byte{7}, Texts("12", "bob")), "file", hash, ""},
		{redis("a packed hash", rdb.HashTemplatePack, []byte{0}, listpack("age", "name"), listpack(3, 12, "bob")), "payload", hash, ""},
		{redis("a hash", rdb.HashTemplate, []byte{1, 2}, Texts("age", "name", "12", "bob")), "payload", hash, ""},
		{redis("an empty bitmap", rdb.Bitmap, []byte{3}, Texts(zeros(8))), "", []string{zeros(3)}, ""},
		{
			redis("listed bits", rdb.Bitmap, Bitmap(2*block+2, 12346, 0, 1, 0, 1, 1, 16, 0, 0, 15)), "",
			[]string{zeros(block) + "\x80\x01" + zeros(block)}, "",
		},
		{redis("runs of bits", rdb.Bitmap, runs()), "", []string{"\x0f\xff\xe0\x01"}, ""},
		{redis("dense bits", rdb.Bitmap, Bitmap(block, dense...)), "", []string{strings.Repeat("\x80\x40", block/2)}, ""},
		{redis("a huge bitmap", rdb.Bitmap, Length(1<<40), Texts(zeros(8))), "", nil, "a bitmap of more than 512 MiB"},
		{redis("a packed set", 34, deadline, listpack("m", 0)), "", nil, "a set with expiring members"},
		{redis("a set", 35, deadline, []byte{2, 1}, Texts("m"), []byte{0}, Texts("n")), "", nil, "a set with expiring members"},
		{
			NewerSample{
				Name: "a path hash", Magic: "VALKEY081", Version: 81, Type: 23,
				Body: slices.Concat([]byte{1}, Texts("a/b"), []byte{2}, Texts("f", "v", "g", "w")),
			}, "", nil, "a path hash",
		},
		{
			NewerSample{
				Name: "a cron job", Magic: "REDIS0009", Version: 9, Type: 64,
				Body: slices.Concat(Texts("return 1"), bytes.Repeat(deadline, 2), []byte{1}, Texts("k"), []byte{0}),
			}, "file", nil, "a cron job of KeyDB",
		},
	}
}

// runs returns a bitmap with the bits 4 to 18 and 31.
func runs() []byte {
	bucket := "\x3b\x30\x00\x00" + "\x01" + "\x00\x00\x0f\x00" + "\x02\x00" + "\x04\x00\x0e\x00" + "\x1f\x00\x00\x00"
	return append([]byte{4}, Texts("\x01"+strings.Repeat("\x00", 11)+bucket)...)
}
