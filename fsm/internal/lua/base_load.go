package lua

import "strings"

// The memory and steps charged for compiling one byte of source.
const (
	CompileBytes = 40
	compileSteps = 1
)

func (c *Call) compile(source, chunk string) {
	c.st.Charge(CompileBytes * len(source))
	c.st.heap.code += int64(CompileBytes * len(source))
	c.st.Spend(compileSteps * len(source))
	p, err := Compile(source, strings.Clone(chunk))
	if err != nil {
		c.Push(Nil, String(err.Error()))
		return
	}
	c.Push(c.st.Load(p))
}

func baseLoadstring(c *Call) {
	s := c.String(0)
	c.compile(s, chunkName(c.OptString(1, s)))
}

func baseLoad(c *Call) {
	name := c.OptString(1, "=(load)")
	var b strings.Builder
	for {
		v := c.t.call1(c.Any(0))
		s, ok := v.ToString()
		if !v.IsNil() && !ok {
			c.Push(Nil, String("reader function must return a string"))
			return
		}
		if s == "" {
			break
		}
		c.st.CheckStringSize(b.Len() + len(s))
		c.st.Charge(len(s))
		b.WriteString(s)
	}
	c.compile(b.String(), chunkName(name))
}

// chunkNameMax is the most source text quoted in an error message: LUA_IDSIZE less the decoration.
const chunkNameMax = 45

// chunkName formats a chunk's name for error messages. "@file" and "=name" are used as given, and anything else is
// quoted as source.
func chunkName(name string) string {
	if strings.HasPrefix(name, "=") || strings.HasPrefix(name, "@") {
		return name[1:min(len(name), 60)]
	}
	line, rest := name, ""
	if i := strings.IndexAny(name, "\r\n"); i >= 0 {
		line, rest = name[:i], "..."
	}
	if len(line) > chunkNameMax {
		line, rest = line[:chunkNameMax], "..."
	}
	return `[string "` + line + rest + `"]`
}
