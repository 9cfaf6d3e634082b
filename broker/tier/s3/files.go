package s3

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"

	"millrace/internal/textfile"
)

// The SDK passes over a file that it cannot open, and every line that it does not understand. The functions of this file
// say why it has found nothing. They quote only the names of profiles.

const sharedFileMax = 1 << 20

var sectionLine = regexp.MustCompile(`(?m)^[ \t]*\[[ \t]*([^\]\n]*?)[ \t]*\][^\r\n]*\r*$`)

func credentialsFile() string {
	return cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename())
}

func configFile() string {
	return cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename())
}

func profileName() string {
	return cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
}

// missedProfile returns an error if a file has the profile in an encoding in which the SDK passes over it. The SDK would go on
// with another region, or with the credentials of the machine.
func missedProfile() error {
	hasProfile := func(text string) bool {
		return slices.ContainsFunc(sections(text), func(name string) bool { return strings.TrimPrefix(name, "profile ") == profileName() })
	}
	paths := []string{configFile()}
	if os.Getenv("AWS_ACCESS_KEY_ID") == "" {
		paths = append(paths, credentialsFile())
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
			continue
		}
		if text, problem := readShared(path, false); problem != "" && !hasProfile(text) && hasProfile(textfile.Decode([]byte(text))) {
			return errors.New(problem)
		}
	}
	return nil
}

// sourcesProblem says why the variables and files give no credentials, or returns "" if none of them is meant to.
func sourcesProblem() string {
	if (os.Getenv("AWS_ACCESS_KEY_ID") == "") != (os.Getenv("AWS_SECRET_ACCESS_KEY") == "") {
		return "only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set"
	}
	return filesProblem()
}

// filesProblem says why the credentials file and the config file have not given the profile's keys, or returns "".
func filesProblem() string {
	path, profile := credentialsFile(), profileName()
	text, problem := readShared(path, os.Getenv("AWS_SHARED_CREDENTIALS_FILE") != "")
	if problem != "" {
		return problem
	}
	configText, problem := readShared(configFile(), false)
	if problem != "" || strings.TrimSpace(text) == "" {
		return problem
	}
	switch profiles := sections(text); {
	case slices.Contains(profiles, profile):
		return fmt.Sprintf("the profile [%.60s] of %s lacks aws_access_key_id or aws_secret_access_key", profile, path)
	case slices.Contains(profiles, "profile "+profile):
		return fmt.Sprintf("%s has [profile %.60s], as only the config file may: write [%.60[2]s]", path, profile)
	case slices.Contains(sections(configText), "profile "+profile):
		return ""
	case len(profiles) == 0:
		return fmt.Sprintf("%s has no profile: write the line [%.60s] above the keys", path, profile)
	default:
		return fmt.Sprintf("%s has no profile [%.60s], only %.60q: set AWS_PROFILE to one of them", path, profile, profiles[:min(len(profiles), 10)])
	}
}

// readShared returns the text of one of the SDK's files, and why the SDK may be unable to read it.
func readShared(path string, mustExist bool) (text, problem string) {
	f, err := os.Open(path)
	var b []byte
	if err == nil {
		defer f.Close()
		b, err = io.ReadAll(io.LimitReader(f, sharedFileMax))
	}
	switch text = string(b); {
	case errors.Is(err, fs.ErrNotExist) && !mustExist:
		return "", ""
	case err != nil:
		return "", err.Error()
	case strings.ContainsAny(text, "\x00\ufeff"): // the SDK opens the file itself, so package textfile cannot decode it first
		return text, path + " is in UTF-16 or has a byte order mark: save it as UTF-8 without one"
	case strings.Contains(text, "\r") && !strings.Contains(strings.TrimSpace(text), "\n"):
		return text, path + " ends its lines with CR alone: save it with LF or CR LF"
	}
	return text, ""
}

func sections(text string) (names []string) {
	for _, m := range sectionLine.FindAllStringSubmatch(text, -1) {
		names = append(names, m[1])
	}
	return names
}
