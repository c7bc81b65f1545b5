package certreload

// Changes returns a function that reports whether the files have changed since its last call, or since this one. Files
// that cannot be loaded, such as a certificate whose key is yet to be replaced, count as unchanged.
func (p Paths) Changes() func() bool {
	known, _ := p.read()
	return func() bool {
		latest, err := p.read()
		if err != nil || latest.equal(known) {
			return false
		}
		if _, err := p.parse(latest); err != nil {
			return false
		}
		known = latest
		return true
	}
}
