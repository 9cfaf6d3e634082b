package schemas

import "strings"

// nextToken splits a comment, a string in one of the quotes, a word or else one byte off a text that is not empty. That is as much
// as it takes to remove from JSON and from Protobuf's language what their parsers would refuse.
func nextToken(text, quotes string) (token, rest string) {
	end := 1
	switch {
	case strings.HasPrefix(text, "//"):
		line, _, _ := strings.Cut(text, "\n")
		end = len(line)
	case strings.HasPrefix(text, "/*"):
		comment, _, _ := strings.Cut(text[2:], "*/")
		end = len(comment) + len("/**/")
	case strings.IndexByte(quotes, text[0]) >= 0:
		for ; end < len(text) && text[end] != text[0]; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		end++
	case isWordByte(text[0]):
		for end < len(text) && isWordByte(text[end]) {
			end++
		}
	}
	end = min(end, len(text))
	return text[:end], text[end:]
}

func isWordByte(c byte) bool {
	return c == '_' || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}

func isComment(token string) bool { return len(token) > 1 && token[0] == '/' }
