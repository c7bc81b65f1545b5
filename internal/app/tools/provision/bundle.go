package provision

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A bundle has the files of one machine, by their names below the service's directory. It is stored as text:
//
//	# redoubt bundle 1
//	==> NAME <==
//	the lines of that file, and then further files
//	# end, written as SHA256
//
// The last line is the seal. Without it the copy was cut short, and if its digest differs the text was edited.
type bundle map[string]string

const (
	bundleHeader   = "# redoubt bundle 1\n"
	sealPrefix     = "# end, written as "
	bundleBytesMax = 1 << 20
)

// The files of bundles.
const (
	nodeConf  = "redoubt.conf"
	nodeEnv   = "redoubt.env"
	nodeCA    = "tls/ca.crt"
	nodeCert  = "tls/node.crt"
	nodeKey   = "tls/node.key"
	proxyConf = "proxy.env"
	proxyCA   = "ca.crt"
	proxyPass = "password"
)

var fileHeading = regexp.MustCompile(`(?m)^==> (\S+) <==[ \t]*\n`)

func (b bundle) text() string {
	var text strings.Builder
	text.WriteString(bundleHeader)
	for _, name := range slices.Sorted(maps.Keys(b)) {
		fmt.Fprintf(&text, "==> %s <==\n%s\n", name, strings.TrimSuffix(b[name], "\n"))
	}
	return text.String()
}

// with returns the files after some changes.
func (b bundle) with(changes bundle) bundle {
	after := maps.Clone(b)
	maps.Copy(after, changes)
	return after
}

func sealOf(text string) string {
	return fmt.Sprintf("%s%x\n", sealPrefix, sha256.Sum256([]byte(text)))
}

// cutSeal splits a derived file where its seal begins.
func cutSeal(file string) (text, seal string) {
	at := strings.LastIndex(file, sealPrefix)
	if at < 0 {
		return file, ""
	}
	return file[:at], file[at:]
}

// asWritten undoes what a derived file has suffered on its way. A password in the file may include blanks, so the seal
// decides how much is undone. A file that was edited is only decoded.
func asWritten(file string) string {
	decoded := trimEmptyLines(decode(file))
	for _, form := range []string{file, decoded, tidy(file)} {
		if text, seal := cutSeal(form); seal == sealOf(text) {
			return form
		}
	}
	return decoded
}

// normalizePart spells a file of a bundle or of a machine so that the two can be compared.
func normalizePart(name, text string) string {
	switch name {
	case proxyPass:
		return text
	case nodeConf, proxyConf:
		return decode(text)
	}
	return tidy(text)
}

func readBundle(path string) (bundle, error) {
	file, err := readLines(path)
	if err != nil {
		return nil, err
	}
	text, seal := cutSeal(asWritten(file))
	contents := fileHeading.Split(text, -1)
	if !strings.Contains(tidy(contents[0]), bundleHeader) || len(activeLines(contents[0])) > 0 {
		return nil, fmt.Errorf("%s is not a .node or .proxy file of this release's redoubt init", path)
	}
	if seal == "" || strings.Contains(strings.TrimSpace(seal), "\n") {
		return nil, fmt.Errorf(`%s does not end with its line "# end"; copy it again`, path)
	}
	b := make(bundle)
	for i, heading := range fileHeading.FindAllStringSubmatch(text, -1) {
		b[heading[1]] += normalizePart(heading[1], contents[i+1])
	}
	return b, nil
}
