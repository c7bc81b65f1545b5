package clusterclient

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"
)

const defaultPort = "6379"

// SplitAddrs returns the addresses of a list, each with a port. Its error continues the name of a flag.
func SplitAddrs(list string) ([]string, error) {
	addrs := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	if len(addrs) == 0 {
		return nil, errors.New("is empty: it takes host or host:port")
	}
	for i := range addrs {
		var err error
		if addrs[i], err = WithPort(addrs[i]); err != nil {
			return nil, fmt.Errorf("takes host or host:port: %w", err)
		}
	}
	return addrs, nil
}

// Given returns Addr, and the other addresses that ChooseAddr has chosen it from.
func (a *Admin) Given() []string { return append([]string{a.Addr}, a.given...) }

// WithPort adds the default Redis port to an address that has none. A port alone is one of this machine.
func WithPort(addr string) (string, error) {
	if isPort(addr) {
		return net.JoinHostPort("127.0.0.1", addr), nil
	}
	if _, err := strconv.Atoi(addr); err == nil {
		return addr, fmt.Errorf("%s is neither a host nor a port", addr)
	}
	host := strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]")
	if !strings.Contains(host, ":") || net.ParseIP(host) != nil {
		return net.JoinHostPort(host, defaultPort), nil
	}
	_, _, err := net.SplitHostPort(addr)
	return addr, err
}

func isPort(word string) bool {
	_, err := strconv.ParseUint(word, 10, 16)
	return err == nil
}

// JoinPort returns the address of a port of a host. It fails if the host has a port already, or is a list.
func JoinPort(host, port string) (addr string, ok bool) {
	if _, _, err := net.SplitHostPort(host); err == nil || strings.Contains(host, ",") || !isPort(port) {
		return "", false
	}
	return net.JoinHostPort(strings.Trim(host, "[]"), port), true
}

// IsAddress reports whether a word can only be an address. A plain host name could be anything else.
func IsAddress(word string) bool {
	if _, port, err := net.SplitHostPort(word); err == nil {
		return isPort(port)
	}
	return word == "localhost" || net.ParseIP(word) != nil
}
