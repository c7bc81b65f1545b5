//go:build !linux

package readonce

var createUnnamed = createTemporary
