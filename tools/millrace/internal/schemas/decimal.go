package schemas

import "math/big"

// A decimal with more bytes or a larger scale stays base64, because printing it takes more than linear time.
const decimalBytesMax, decimalScaleMax = 128, 300

// decimalText returns the JSON of a number in big-endian two's complement, of which scale digits are behind the point.
func decimalText(unscaled []byte, scale int) (text string, ok bool) {
	if len(unscaled) > decimalBytesMax || max(scale, -scale) > decimalScaleMax {
		return "", false
	}
	n := new(big.Int).SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))))
	}
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(scale, -scale))), nil)
	if scale < 0 {
		return n.Mul(n, power).String(), true
	}
	return new(big.Rat).SetFrac(n, power).FloatString(scale), true
}
