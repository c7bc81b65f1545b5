//go:build !linux

package sockio

func (s *plainStream) acknowledgeNow() {}
