package provision

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A receipt says what earlier bundles have brought to this machine. So Install can tell a new bundle, whose news it
// takes, from a file that was changed here since, which it keeps. Each line has a file's name and its digest. The
// settings have the bundle's list of nodes in place of a digest, because an update changes nothing else in them.
//
// Machines that were installed by 1.1.0 have no receipt.
type receipt map[string]string

const receiptFile = "installed"

func parseReceipt(text string) receipt {
	r := make(receipt)
	for _, line := range activeLines(text) {
		name, mark, _ := strings.Cut(line, " ")
		r[name] = mark
	}
	return r
}

func (r receipt) text() string {
	text := "# Written by \"redoubt install\", to recognize the files that it has installed.\n"
	for _, name := range slices.Sorted(maps.Keys(r)) {
		text += name + " " + r[name] + "\n"
	}
	return text
}

// mark returns what the receipt says about a file of the bundle once that is installed.
func (in *installation) mark(name string) string {
	if name == in.conf {
		return strings.Join(in.nodes.read(in.wanted[name]), " ")
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(in.wanted[name])))
}

// isNews reports whether the bundle's file differs both from the machine's and from the one that was last installed.
func (in *installation) isNews(name string) bool {
	return in.differs(name) && in.receipt[name] != in.mark(name)
}

// acknowledge adds files of the bundle to the receipt.
func (in *installation) acknowledge(names ...string) error {
	before := in.receipt.text()
	for _, name := range names {
		if in.wanted[name] != "" {
			in.receipt[name] = in.mark(name)
		}
	}
	if in.receipt.text() == before {
		return nil
	}
	return in.write(receiptFile, in.receipt.text())
}
