package schemas

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufFile is a schema, with the types of all files that it imports.
type protobufFile struct {
	file  protoreflect.FileDescriptor
	types *dynamicpb.Types
	// explicitMaps reports that the text declares the entries of maps as messages, so a path most likely counts them.
	explicitMaps bool
}

// rootFile is the path of the schema itself, which the registry does not name.
const rootFile = "(schema)"

// explicitMapEntry matches an option that registries print for a map in a descriptor, and that the compiler refuses. The reserved
// name mapEntryMark takes its place until restoreMaps. Read-only.
var explicitMapEntry = regexp.MustCompile(`option\s+map_entry\s*=\s*true\s*;`)

const mapEntryMark = "millrace_map_entry"

func parseProtobuf(ctx context.Context, text string, imports []imported) (*protobufFile, error) {
	texts := map[string]string{}
	for _, i := range imports {
		if !strings.HasPrefix(i.name, "google/protobuf/") { // the JSON of the well-known types relies on their true definitions
			texts[i.name] = i.text
		}
	}
	texts[rootFile] = text
	compiler := protocompile.Compiler{MaxParallelism: 1, Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(
		func(path string) (protocompile.SearchResult, error) { return findProtobuf(texts, path) }))}
	compiled, err := compiler.Compile(ctx, rootFile)
	if err != nil {
		return nil, err
	}
	// The library's own descriptors are faster than the compiler's, and hold less memory.
	files := new(protoregistry.Files)
	file, err := register(files, compiled[0])
	return &protobufFile{file, dynamicpb.NewTypes(files), explicitMapEntry.MatchString(text)}, err
}

// findProtobuf returns a file from the registry or from builtinImports.
func findProtobuf(texts map[string]string, path string) (protocompile.SearchResult, error) {
	text, found := texts[path]
	if !found {
		if text, found = builtinImports[path]; !found {
			return protocompile.SearchResult{}, errors.New(path + " is not among its references")
		}
	}
	// Some serializers register a descriptor in base64, which a registry may return as it is.
	if raw, err := base64.StdEncoding.DecodeString(text); err == nil {
		if file := new(descriptorpb.FileDescriptorProto); proto.Unmarshal(raw, file) == nil {
			file.Name = &path
			return protocompile.SearchResult{Proto: file}, nil
		}
	}
	if strings.Count(text, "{")+strings.Count(text, "<")+strings.Count(text, "[") > blocksMax {
		return protocompile.SearchResult{}, fmt.Errorf("%s has more than %d blocks", path, blocksMax)
	}
	return protocompile.SearchResult{Source: strings.NewReader(explicitMapEntry.ReplaceAllString(text, `reserved "`+mapEntryMark+`";`))}, nil
}

func restoreMaps(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		if restoreMaps(m.NestedType); slices.Contains(m.ReservedName, mapEntryMark) {
			m.ReservedName, m.Options = nil, &descriptorpb.MessageOptions{MapEntry: new(true)}
		}
	}
}

// register adds a file after its imports.
func register(files *protoregistry.Files, file protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if known, err := files.FindFileByPath(file.Path()); err == nil {
		return known, nil
	}
	for i := range file.Imports().Len() {
		if _, err := register(files, file.Imports().Get(i).FileDescriptor); err != nil {
			return nil, err
		}
	}
	plain := protodesc.ToFileDescriptorProto(file)
	restoreMaps(plain.MessageType)
	own, err := protodesc.NewFile(plain, files)
	if err != nil {
		return nil, err
	}
	return own, files.RegisterFile(own)
}
