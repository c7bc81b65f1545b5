package provision

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A receipt says what earlier bundles have brought to this machine. So Install can tell a new bundle, whose news it
// takes, from one that it has seen, after which all changes stay. Each line has a file's name and the digests of its
// versions, the newest last. For the settings only the list of nodes counts, because an update changes nothing else.
//
// Machines that were installed by 1.1.0 have no receipt.
type receipt map[string][]string

const (
	receiptFile = "installed"
	versionsMax = 100
)

func parseReceipt(text string) receipt {
	r := make(receipt)
	for _, line := range activeLines(text) {
		words := strings.Fields(line)
		r[words[0]] = words[1:]
	}
	return r
}

func (r receipt) text() string {
	text := "# Written by \"redoubt install\", to recognize the files that it has installed.\n"
	for _, name := range slices.Sorted(maps.Keys(r)) {
		text += name + " " + strings.Join(r[name], " ") + "\n"
	}
	return text
}

// digest returns what the receipt says about a file of the bundle once that is installed.
func (in *installation) digest(name string) string {
	text := in.wanted[name]
	if name == in.conf {
		text = in.nodes.lines(text)
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
}

func (in *installation) wasInstalled(name string) bool {
	return slices.Contains(in.receipt[name], in.digest(name))
}

// isNews reports whether the bundle's file differs both from the machine's and from all that were installed here.
func (in *installation) isNews(name string) bool { return in.differs(name) && !in.wasInstalled(name) }

// acknowledge adds files of the bundle to the receipt.
func (in *installation) acknowledge(names ...string) error {
	before := in.receipt.text()
	for _, name := range names {
		if in.wanted[name] != "" && !in.wasInstalled(name) {
			versions := append(in.receipt[name], in.digest(name))
			in.receipt[name] = versions[max(0, len(versions)-versionsMax):]
		}
	}
	if in.receipt.text() == before {
		return nil
	}
	return in.write(receiptFile, in.receipt.text())
}
