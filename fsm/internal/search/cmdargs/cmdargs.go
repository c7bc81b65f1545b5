// Package cmdargs reads the arguments of the search commands. Errors are worded as clients of Redis expect them, most
// of them without a code.
package cmdargs

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Error is the whole text of an error reply.
type Error string

func (e Error) Error() string { return string(e) }

// Errorf formats an Error.
func Errorf(format string, args ...any) Error { return Error(fmt.Sprintf(format, args...)) }

// Unsupported refuses a feature of Redis by its name.
func Unsupported(what string) Error { return Errorf("ERR %.100s is not supported", what) }

// Catch is deferred by a function whose callees panic with an Error, as recursive parsers do. It stores that in err.
func Catch(err *error) {
	switch p := recover().(type) {
	case nil:
	case Error:
		*err = p
	default:
		panic(p)
	}
}

// Reader takes arguments from the front. Its methods panic with an Error; see Catch.
type Reader []string

// More reports whether arguments are left.
func (r *Reader) More() bool { return len(*r) > 0 }

// Take skips the next argument if it is keyword, in any case.
func (r *Reader) Take(keyword string) bool {
	if !r.More() || !unicode15.EqualFold((*r)[0], keyword) {
		return false
	}
	*r = (*r)[1:]
	return true
}

// Peek returns the next argument in upper case, or "".
func (r *Reader) Peek() string {
	if !r.More() {
		return ""
	}
	return unicode15.ToUpper((*r)[0])
}

// Next returns the next argument, which belongs to the option of.
func (r *Reader) Next(of string) string {
	if !r.More() {
		panic(Bad(of, "Expected an argument, but none provided"))
	}
	word := (*r)[0]
	*r = (*r)[1:]
	return word
}

// Keyword returns the next argument in upper case.
func (r *Reader) Keyword(of string) string { return unicode15.ToUpper(r.Next(of)) }

// Int returns the next argument as a number from least to most.
func (r *Reader) Int(of string, least, most int) int {
	n, err := strconv.ParseInt(r.Next(of), 10, 64)
	if err != nil {
		panic(Bad(of, "Could not convert argument to expected type"))
	}
	if n < int64(least) || n > int64(most) {
		panic(Bad(of, fmt.Sprintf("Value is outside acceptable bounds (%d to %d)", least, most)))
	}
	return int(n)
}

// Float returns the next argument as a number from least to most.
func (r *Reader) Float(of string, least, most float64) float64 {
	f, ok := ParseFloat(r.Next(of))
	if !ok {
		panic(Bad(of, "Could not convert argument to expected type"))
	}
	if f < least || f > most {
		panic(Bad(of, "Value is outside acceptable bounds"))
	}
	return f
}

// List returns as many arguments as the next one says, which may be up to most.
func (r *Reader) List(of string, most int) Reader {
	n := r.Int(of, 0, most)
	if n > len(*r) {
		panic(Bad(of, "Expected an argument, but none provided"))
	}
	list := (*r)[:n:n]
	*r = (*r)[n:]
	return list
}

// Bad is the error for the arguments of an option.
func Bad(option, why string) Error { return Errorf("Bad arguments for %.100s: %s", option, why) }

// numberBytesMax keeps a long value from being scanned as a number again and again.
const numberBytesMax = 400

// ParseFloat parses a decimal number or an infinity. NaN is no number.
func ParseFloat(s string) (float64, bool) {
	if s == "" || len(s) > numberBytesMax || strings.IndexByte(s, '_') >= 0 {
		return 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil && !math.IsNaN(f)
}
