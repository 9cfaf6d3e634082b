package units

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
)

// textMax is the length of the longest input. It bounds the cost of the exact arithmetic.
const textMax = 100

var (
	decimalPoint = regexp.MustCompile(`^(\d+\.?\d*|\.\d+)$`)
	decimalComma = regexp.MustCompile(`^\d+,\d+$`)
	eitherComma  = regexp.MustCompile(`^[1-9]\d{0,2},\d{3}$`)
	digitGroups  = regexp.MustCompile(`^\d{1,3}((,\d{3})+|(\.\d{3})+|( \d{3})+|('\d{3})+)$|^\d+(_\d+)+$`)

	// term is a number and the unit behind it, which may be empty.
	term = regexp.MustCompile(`^([\d.](?:[\d.,_']*\d| \d{3}\b)*\.?) ?([\pL/]*)`)
)

// tidy trims text and replaces each run of white space, such as the no-break space of a copied text, by one space.
func tidy(text string) (string, error) {
	if len(text) > textMax {
		return "", fmt.Errorf("%.20q... is longer than %d characters", text, textMax)
	}
	return strings.Join(strings.Fields(text), " "), nil
}

// number reads a number with a decimal point or a decimal comma, or a whole number whose digits are grouped.
func number(text string) (*big.Rat, error) {
	plain := text
	switch {
	case decimalPoint.MatchString(text):
	case eitherComma.MatchString(text):
		return nil, fmt.Errorf("%s is ambiguous: write %s or %s", text, strings.Replace(text, ",", "", 1), strings.Replace(text, ",", ".", 1))
	case decimalComma.MatchString(text):
		plain = strings.Replace(text, ",", ".", 1)
	case digitGroups.MatchString(text):
		plain = strings.NewReplacer(",", "", ".", "", " ", "", "'", "", "_", "").Replace(text)
	default:
		return nil, fmt.Errorf("%q is not a number", text)
	}
	whole, fraction, _ := strings.Cut(plain, ".")
	digits, _ := new(big.Int).SetString(whole+fraction, 10) // the patterns above leave only digits
	return new(big.Rat).SetFrac(digits, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(len(fraction))), nil)), nil
}

// count reads a number without a unit. It refuses a fraction, because 1.000 is a thousand to many people.
func count(text string) (int64, error) {
	n, err := number(text)
	if err != nil {
		return 0, err
	}
	if strings.Count(text, ".") == 1 || decimalComma.MatchString(text) {
		return 0, fmt.Errorf("%s is ambiguous without a unit: write a whole number, or add a unit", text)
	}
	return scaled(n, 1, text)
}

// scaled returns n times unit, rounded down. text is for the error.
func scaled(n *big.Rat, unit int64, text string) (int64, error) {
	product := new(big.Int).Mul(n.Num(), big.NewInt(unit))
	if product.Quo(product, n.Denom()); !product.IsInt64() {
		return 0, fmt.Errorf("%q is too large", text)
	}
	return product.Int64(), nil
}
