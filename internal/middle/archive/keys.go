package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// Recipients are the public keys for which a Writer encrypts. The zero value encrypts nothing.
type Recipients struct {
	keys []age.Recipient
	text string
	tag  string
}

// ParseRecipients parses age's public keys, separated by spaces or commas. Its errors do not repeat them, in case one
// is a private key.
func ParseRecipients(text string) (Recipients, error) {
	words := strings.Fields(strings.ReplaceAll(text, ",", " "))
	if len(words) == 0 {
		return Recipients{}, nil
	}
	slices.Sort(words)
	lines := strings.Join(words, "\n")
	//lint:ignore SA1019 The replacement refuses classic keys, which existing configurations name.
	keys, err := age.ParseRecipients(strings.NewReader(lines))
	if err != nil {
		return Recipients{}, errors.New("it must be a public key that starts with age1, as age-keygen prints it")
	}
	if _, err := age.Encrypt(io.Discard, keys...); err != nil {
		return Recipients{}, errors.New("post-quantum and classic keys cannot be mixed")
	}
	sum := sha256.Sum256([]byte(lines))
	return Recipients{keys, strings.Join(words, " "), hex.EncodeToString(sum[:4])}, nil
}

// String returns the keys, sorted and separated by spaces.
func (r Recipients) String() string { return r.text }

// Tag returns what Run.Key is for these recipients.
func (r Recipients) Tag() string { return r.tag }

// Identities are the private keys with which a Reader decrypts.
type Identities []age.Identity

// ReadIdentities reads files that age-keygen has written.
func ReadIdentities(paths ...string) (Identities, error) {
	var out Identities
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if err := textfile.CheckLineEnds(textfile.Decode(text)); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		keys, err := age.ParseIdentities(bytes.NewReader(textfile.TrimLines(text)))
		if err != nil {
			return nil, fmt.Errorf("%s must hold private keys that start with AGE-SECRET-KEY-, and nothing else", path)
		}
		out = append(out, keys...)
	}
	return out, nil
}
