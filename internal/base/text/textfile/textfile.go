// Package textfile undoes what editors and shells do to files of settings and secrets.
package textfile

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Decode normalizes a text file. It strips a byte order mark, converts UTF-16 as saved by Windows editors to UTF-8,
// and converts classic Mac line endings.
func Decode(data []byte) []byte {
	data = decodeBOM(data)
	if !bytes.ContainsRune(data, '\n') {
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	}
	return data
}

func decodeBOM(data []byte) []byte {
	var order binary.ByteOrder = binary.LittleEndian
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		order = binary.BigEndian
	default:
		return bytes.TrimPrefix(data, []byte("\ufeff"))
	}
	units := make([]uint16, 0, len(data)/2)
	for b := data[2:]; len(b) > 1; b = b[2:] {
		units = append(units, order.Uint16(b))
	}
	return []byte(string(utf16.Decode(units)))
}

// TrimLines decodes a file, and removes the blanks around each line. It also removes the byte order marks that are left
// when files are joined.
func TrimLines(data []byte) (trimmed []byte) {
	for line := range bytes.Lines(bytes.ReplaceAll(Decode(data), []byte("\ufeff"), nil)) {
		trimmed = append(trimmed, bytes.TrimSpace(line)...)
		trimmed = append(trimmed, '\n')
	}
	return trimmed
}

// PEM normalizes certificates and keys. Package pem skips a block in silence if it follows a byte order mark, is
// indented, or begins on the line on which another ends.
func PEM(data []byte) []byte {
	return bytes.ReplaceAll(TrimLines(data), []byte("----------BEGIN "), []byte("-----\n-----BEGIN "))
}
