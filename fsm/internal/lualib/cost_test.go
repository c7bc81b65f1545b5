package lualib

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
)

// TestChargesAreThoseOfTheLog pins results, steps and bytes. They decide where a script is stopped, so a faster
// interpreter must charge what the one did that first applied the log.
func TestChargesAreThoseOfTheLog(t *testing.T) {
	for _, c := range []struct {
		src, want    string
		steps, bytes int64
	}{
		{`local t = {} for i = 1, 3000 do t[i] = {id = i, name = "n" .. i} end
			local u = cjson.decode(cjson.encode(t)) return #u .. u[2999].name .. u[77].id`,
			"3000n299977", 1656994, 2723088},
		{`return cjson.encode(cjson.decode(
			' [0, 01, 12, -3, 1e3, 1.5, 0x1f, 1234567890123456789, "", "a\\n/\\u0001", null] '))`,
			"[0,1,12,-3,1000,1.5,31,1.2345678901235e+18,\"\",\"a\\n\\/\\u0001\",null]", 718, 2285},
		{`return cjson.encode(cjson.decode('{"abc":"axc","aXc":"abc","k":{"abc":true}}'))`,
			"{\"abc\":\"axc\",\"aXc\":\"abc\",\"k\":{\"abc\":true}}", 876, 2594},
		{`return select(2, pcall(cjson.decode, '[12x]')) .. select(2, pcall(cjson.decode, '["a\\q"]'))`,
			"Expected comma or array end but found invalid token at character 4" +
				"Expected value but found invalid escape code at character 4", 764, 2085},
		{`local t, s = {}, "" for i = 1, 40 do t["k" .. i % 13], t[i / 2], t[i % 2 == 0] = i, i, i
			t["k" .. i % 5] = nil end
			for k in pairs(t) do s = s .. tostring(k):sub(-1) end return s`,
			"12345678901234567890e51e555657859051255555555555555", 13569, 15528},
		{`local function f(n) return n > 0 and f(n - 1) + 1 or 0 end
			return f(300) .. -0 .. 1e14 .. 0.1 .. tonumber("007") .. tostring(("ab"):sub(1, 1) == "a")`,
			"300-01e+140.17true", 20315, 80799},
		{`return select(2, pcall(function() return ("x"):rep({}) end))`,
			"test:1: bad argument #1 to 'rep' (number expected, got table)", 537, 1920},
	} {
		p, err := lua.Compile(c.src, "test")
		if err != nil {
			t.Fatal(err)
		}
		for range 12 { // The runs reuse more and more memory.
			const limit = 1 << 30
			st, bytes := lua.NewState(library, lua.Limits{Steps: limit, StringBytes: limit}, 1), int64(0)
			st.MoreBytes = func(missing int64) int64 { bytes += missing; return missing }
			rets, err := st.Run(p)
			if err != nil {
				t.Fatal(err)
			}
			if got, _ := rets[0].Str(); got != c.want || limit-st.Steps() != c.steps || bytes != c.bytes {
				t.Errorf("%s\ngot %q, %d, %d", c.src, got, limit-st.Steps(), bytes)
				break
			}
			st.Release()
		}
	}
}
