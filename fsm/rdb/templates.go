package rdb

// Redis 8.10 can store the field names of similar hashes once, in a template. A file has its templates ahead of the
// keys, and a payload brings its own.
//
//	record:               0xF2  ID length  names
//	names:                fields length  { name text }*
//	HashTemplatePackFile: listpack text, of the ID and the values
//	HashTemplateFile:     ID length  { value text }*
//	HashTemplatePack:     template  listpack text, of any integer and the values
//	HashTemplate:         template  { value text }*
//	template:             0  listpack text, of the names | 1  names

const (
	// templatesBytesMax bounds the memory of a file's templates.
	templatesBytesMax = 256 << 20
	// templateNameBytes is the memory for a name, besides its text, and for a template, besides its names.
	templateNameBytes = 48
)

// templates holds the names of a file's templates, by their IDs.
type templates struct {
	names map[uint64][]string
	bytes int
}

func (t Type) hasTemplate() bool { return HashTemplatePack <= t && t <= HashTemplateFile }

// templateRecord reads a template of a file.
func (r *Reader) templateRecord() {
	id := r.number()
	if r.templates.names == nil {
		r.templates.names = map[uint64][]string{}
	} else if r.templates.names[id] != nil {
		r.corrupt("the hash template %d is there twice", id)
	}
	r.templates.bytes += templateNameBytes
	r.templates.names[id] = r.templateNames(false, &r.templates.bytes)
}

// templateNames reads the names of a template, and adds their memory to taken.
func (r *Reader) templateNames(packed bool, taken *int) (names []string) {
	add := func(name []byte) bool {
		if *taken += templateNameBytes + len(name); *taken > templatesBytesMax {
			r.Unsupported("hash templates of more than 256 MiB")
		}
		if r.err != nil || !r.checkValueBytes(*taken) {
			return false
		}
		names = append(names, string(name))
		return true
	}
	if packed {
		r.each(r.listpack(new(pack)), add)
	} else {
		for n := r.number(); n > 0 && add(r.text()); n-- {
		}
	}
	if len(names) == 0 {
		r.corrupt("a hash template without fields")
	}
	return names
}

// template returns the names of a template of the file.
func (r *Reader) template(id uint64) []string {
	names := r.templates.names[id]
	if names == nil {
		r.corrupt("a hash has the template %d, which is missing", id)
	}
	return names
}

// templateFields reads a hash that has a template.
func (r *Reader) templateFields(yield func(Field) bool) {
	var names []string
	switch r.typ {
	case HashTemplateFile:
		names = r.template(r.number())
	case HashTemplate, HashTemplatePack:
		how := r.number()
		if how > 1 {
			r.corrupt("a hash template of kind %d", how)
		}
		names = r.templateNames(how == 0, new(int))
	}
	p, value := new(pack), r.text
	if r.typ == HashTemplatePack || r.typ == HashTemplatePackFile {
		value = r.listpack(p).next
		if id := p.int(); r.typ == HashTemplatePackFile && !p.bad {
			names = r.template(uint64(id))
		}
	}
	for _, name := range names {
		f := Field{Name: retain(&r.scratch.name, []byte(name)), Value: value()}
		if r.err != nil || p.bad {
			break
		}
		if !yield(f) {
			return
		}
	}
	p.bad = p.bad || p.rest != nil && p.more()
	r.check(p)
}
