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
}

func (l nodeList) owns(line string) bool {
	line = squeeze(line)
	return strings.HasPrefix(line, l.prefix) || l.companion != "" && strings.HasPrefix(line, l.companion)
}

// squeeze returns a line with single blanks between its words, and without a byte order mark.
func squeeze(line string) string {
	return strings.Join(strings.Fields(strings.TrimPrefix(line, "\ufeff")), " ")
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
	var list, out strings.Builder
	for line := range strings.Lines(donor) {
		if l.owns(line) {
			list.WriteString(line)
		}
	}
	for line := range strings.Lines(conf) {
		if l.owns(line) {
			line = list.String()
			list.Reset()
		}
		out.WriteString(line)
	}
	return out.String()
}

// bringsNewList reports whether the bundle's list of nodes is to replace the machine's.
func (in *installation) bringsNewList() bool {
	offered, present := in.nodes.read(in.wanted[in.conf]), in.nodes.read(in.present[in.conf])
	if in.receipt[in.conf] != "" {
		return in.isNews(in.conf) && !slices.Equal(offered, present)
	}
	// Without a receipt, the difference may be an edit. But a founder's list changes only as it loses bootstrap-expect,
	// and other lists count as new if they name a node that the machine does not know.
	isFounder := in.nodes.companion != "" && strings.Contains(in.wanted[in.conf], "\n"+in.nodes.companion)
	return !isFounder && slices.ContainsFunc(offered, func(addr string) bool { return !slices.Contains(present, addr) })
}
