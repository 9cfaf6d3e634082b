package errcode

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestCodesAreThoseOfAnotherImplementation(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "errcode.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	olderNames := map[string]string{"NotLeaderOrFollower": "NotLeaderForPartition"}
	for _, spec := range file.Decls[0].(*ast.GenDecl).Specs {
		constant := spec.(*ast.ValueSpec)
		name := constant.Names[0].Name
		code, err := strconv.ParseInt(types.ExprString(constant.Values[0]), 10, 16)
		if err != nil {
			t.Fatal(err)
		}
		want := "NONE"
		if known := kerr.TypedErrorForCode(int16(code)); known != nil {
			want = strings.ReplaceAll(known.Message, "_", "")
		}
		if !strings.EqualFold(name, want) && !strings.EqualFold(olderNames[name], want) {
			t.Errorf("%s is %d, which means %s", name, code, want)
		}
	}
}
