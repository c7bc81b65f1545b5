package jsonval

// SharedEnds returns how many children two containers are known to have in common at their start and at their end,
// because one was made from the other. The two counts may overlap.
//
// Unlike all else in this package, the result depends on how the values came about, and differs between nodes. It may
// only be used to skip comparisons.
func SharedEnds(a, b Value) (head, tail int) {
	if a.big == nil || b.big == nil {
		return 0, 0
	}
	fromStart := func(t *tree, i int) *tree { return t.kids[i] }
	fromEnd := func(t *tree, i int) *tree { return t.kids[len(t.kids)-1-i] }
	return sharedEntries(a.big.items, b.big.items, fromStart), sharedEntries(a.big.items, b.big.items, fromEnd)
}

// sharedEntries counts the entries of the nodes that two trees share, from one end up to the first that they do not.
func sharedEntries(a, b *tree, kid func(t *tree, i int) *tree) (n int) {
	if a == b {
		return a.count
	}
	for i := range min(len(a.kids), len(b.kids)) {
		x, y := kid(a, i), kid(b, i)
		n += sharedEntries(x, y, kid)
		if x != y {
			break
		}
	}
	return n
}
