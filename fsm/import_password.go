package fsm

import "bytes"

// The record of an import has the password of its source, because the next leader must log in there. That password
// must not leave the data directories. Whatever takes entries or snapshots elsewhere first replaces it with the
// functions of this file. The password affects no other state, so a replay of such entries arrives at such a snapshot.

// withheldPassword stands in for the password of an import's source.
const withheldPassword = "(withheld)"

// EntryWithoutPassword returns an entry without the password of an import's source. It returns every other entry as
// it is.
func EntryWithoutPassword(data []byte) []byte {
	h, body, err := DecodeEntry(data)
	if err != nil || h.Kind != EntryImport {
		return data
	}
	var step ImportStep
	units, err := cutStep(body, &step)
	hasPassword := false
	for _, source := range []*ImportSource{step.Begin, step.Source} {
		if source != nil && source.Password != "" {
			source.Password, hasPassword = withheldPassword, true
		}
	}
	if err != nil || !hasPassword {
		return data
	}
	head, _ := AppendImport(bytes.Clone(data[:len(data)-len(body)]), &step) // What was decoded can be encoded.
	return append(head, units...)
}

// HasSourcePassword reports whether an import is running whose source has a password. The snapshot's digest then
// depends on that password.
func (s *machineSnapshot) HasSourcePassword() bool {
	im := s.meta.Leads[0].Import
	return im != nil && im.Password != ""
}

// LacksSourcePassword reports whether the state comes from entries or a snapshot without that password, so that its
// digest differs from the cluster's.
func (s *machineSnapshot) LacksSourcePassword() bool {
	return s.HasSourcePassword() && s.meta.Leads[0].Import.Password == withheldPassword
}

func (s *machineSnapshot) withoutPassword() *machineSnapshot {
	v := *s
	if s.HasSourcePassword() {
		im := *s.meta.Leads[0].Import
		im.Password = withheldPassword
		v.meta.Leads[0].Import = &im
	}
	return &v
}
