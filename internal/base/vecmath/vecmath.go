// Package vecmath computes the sums behind vector distances, with AVX2 where the processor has it and in plain Go
// elsewhere. The two round differently, so a result must never reach replicated state. Both operands of a function
// must have the same length.
//
// The libraries that do this without cgo lack the product of bytes, which a graph search spends most of its time in.
package vecmath

func dotPortable(a, b []float32) float32 {
	var s0, s1, s2, s3 float32
	for ; len(a) >= 4 && len(b) >= 4; a, b = a[4:], b[4:] {
		s0, s1, s2, s3 = s0+a[0]*b[0], s1+a[1]*b[1], s2+a[2]*b[2], s3+a[3]*b[3]
	}
	for i, x := range a {
		s0 += x * b[i]
	}
	return s0 + s1 + s2 + s3
}

func squaredDistancePortable(a, b []float32) float32 {
	var s0, s1, s2, s3 float32
	for ; len(a) >= 4 && len(b) >= 4; a, b = a[4:], b[4:] {
		d0, d1, d2, d3 := a[0]-b[0], a[1]-b[1], a[2]-b[2], a[3]-b[3]
		s0, s1, s2, s3 = s0+d0*d0, s1+d1*d1, s2+d2*d2, s3+d3*d3
	}
	for i, x := range a {
		s0 += (x - b[i]) * (x - b[i])
	}
	return s0 + s1 + s2 + s3
}

func dotBytesPortable(a, b []int8) int32 {
	var s0, s1 int32
	for ; len(a) >= 4 && len(b) >= 4; a, b = a[4:], b[4:] {
		s0 += int32(a[0])*int32(b[0]) + int32(a[1])*int32(b[1])
		s1 += int32(a[2])*int32(b[2]) + int32(a[3])*int32(b[3])
	}
	for i, x := range a {
		s0 += int32(x) * int32(b[i])
	}
	return s0 + s1
}
