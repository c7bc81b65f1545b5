package provision

import (
	"slices"
	"strings"
)

// nodeList describes the lines of a service's settings that name the nodes. They are all that an update replaces.
type nodeList struct {
	// prefix begins the line with the addresses. Lines that begin with companion, if that is set, hold only for those
	// addresses.
	prefix, companion string
	// stamp begins the comment that dates the list, if there is one.
	stamp string
}

// stampPrefix begins a comment that tells a list from an earlier one with the same addresses. Without it, the file of a
// cluster that has grown and shrunk again could not be told from the outdated file of its first day.
const stampPrefix = "# The nodes as of "

func (l nodeList) owns(line string) bool {
	return slices.ContainsFunc([]string{l.prefix, l.companion, l.stamp}, func(prefix string) bool {
		return prefix != "" && strings.HasPrefix(squeeze(line), prefix)
	})
}

// lines returns the list's lines in a service's settings.
func (l nodeList) lines(conf string) string {
	var list strings.Builder
	for line := range strings.Lines(conf) {
		if l.owns(line) {
			list.WriteString(line)
		}
	}
	return list.String()
}

// squeeze returns a line with single blanks between its words.
func squeeze(line string) string {
	return strings.Join(strings.Fields(line), " ")
}

// read returns the addresses in a service's settings.
func (l nodeList) read(conf string) (addrs []string) {
	for line := range strings.Lines(conf) {
		if list, found := strings.CutPrefix(squeeze(line), l.prefix); found {
			addrs = append(addrs, strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(` ,"'`, r) })...)
		}
	}
	return addrs
}

// transplant returns conf with the list of donor in the place of its own. Settings without a list stay as they are.
func (l nodeList) transplant(conf, donor string) string {
	var out strings.Builder
	list := l.lines(donor)
	for line := range strings.Lines(conf) {
		if l.owns(line) {
			line, list = list, ""
		}
		out.WriteString(line)
	}
	return out.String()
}

// bringsNewList reports whether the bundle's list of nodes is to replace the machine's.
func (in *installation) bringsNewList() bool {
	offered, present := in.nodes.read(in.wanted[in.conf]), in.nodes.read(in.present[in.conf])
	if len(in.receipt[in.conf]) > 0 {
		return in.isNews(in.conf) && !slices.Equal(offered, present)
	}
	// Without a receipt, the difference may be an edit. But a founder's list changes only as it loses bootstrap-expect,
	// and other lists count as new if they name a node that the machine does not know.
	isFounder := in.nodes.companion != "" && strings.Contains(in.wanted[in.conf], "\n"+in.nodes.companion)
	return !isFounder && slices.ContainsFunc(offered, func(addr string) bool { return !slices.Contains(present, addr) })
}
