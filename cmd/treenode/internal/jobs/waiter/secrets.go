package waiter

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file decides which variables are secret. A mistake in one direction leaves a password on the disk. A mistake in the
// other direction makes "treenode retry" ask for a value that it could have restored.

// envPrefix begins the names of treenode's own variables.
const envPrefix = "TREENODE_"

// These patterns are for names in upper case.
var (
	// harmlessWord matches words that only look like those of the other patterns.
	harmlessWord = lazyregexp.New(`TOKENI[SZ]|(BOS|EOS|PAD|UNK|SEP|CLS|MASK|STOP)_TOKEN|KEY(BOARD|FRAME|MAP|POINT|RING|STONE|WORD)|MONKEY|` +
		`(FORWARD|BACKWARD|RENDER|FIRST|SECOND|SINGLE|MULTI|TWO|LOW|HIGH|BAND)_PASS$`)
	passwordName   = lazyregexp.New(`PASSW(OR)?D|PASSPHRASE|(^|_|PG|SSH|DB)PASS[0-9]*$|(_|PG|DB)PWD?$`)
	credentialName = lazyregexp.New(`TOKEN$|SECRET|CREDENTIAL|WEBHOOK|COOKIE|^KEY$|(API|ACCESS|AUTH|LICEN[CS]E|PRIVATE|SESSION)_?KEY|` +
		`(^|_)(AUTH|CREDS|JWT|PAT)$|^(BW|OP)_SESSION`)
	// doubtfulName matches names that settings have too, such as SORT_KEY.
	doubtfulName = lazyregexp.New(`TOKEN|KEY`)
)

// These patterns are for values, except that pathSetting and tokenCount are for NAME=VALUE.
var (
	switchValue = lazyregexp.New(`(?i)^([0-9]{0,3}|true|false|yes|no|on|off|none)$`)
	shortNumber = lazyregexp.New(`(?i)^-?[0-9.]{1,7}(e[-+]?[0-9]{1,2}|[kmbg])?$`)
	tokenCount  = lazyregexp.New(`TOKENS\w*=[0-9_]{1,15}$`)
	pathSetting = lazyregexp.New(`^\w*_(FILE|PATH|DIR)=\.{0,2}/|^\w*_PWD=/.*/|^\w*=/\S*\.(json|pem)$`)
	// knownToken matches keys and tokens whose issuers give them a fixed form.
	knownToken = lazyregexp.New(`-----BEGIN [A-Z ]*PRIVATE KEY|hooks\.slack\.com/services/|discord(app)?\.com/api/webhooks/|` +
		`(^|[\s=:"'])((hf|gh[oprsu])_[A-Za-z0-9]{30}|(tn_|github_pat_|sk-|xox[a-z]-)[\w-]{30}|glpat-[\w-]{20}|AKIA[A-Z0-9]{16}|eyJ[\w-]+\.eyJ)`)
	// randomToken matches text in the alphabets of tokens, with a part that is longer than most words.
	randomToken = lazyregexp.New(`^[\w.+/=:~|-]*[A-Za-z0-9]{12}[\w.+/=:~|-]*$`)
	// embeddedSecret matches a secret within a URL, a connection string or a list of options. Its groups have the text that
	// precedes the secret.
	embeddedSecret = lazyregexp.New(`(?i)(://[^\s/:@]*:)(?:[^\s/]+|[0-9]*[^\s@/0-9][^\s@]*)@|(https?://)[^\s/:@]{16,}@|^([\w.-]+:)[^\s/@]+@|` +
		`((?:passw(?:or)?d|passphrase|\bpwd|authorization)(?:=|["']:|: )\s*["']?(?:basic |bearer )?|--password\s+)[^\s&;"']+|` +
		`((?:secret|token|(?:api|access|account|private|secret)[_-]?key|[?&](?:key|sig)|signature)(?:=|["']:|: )\s*["']?|--(?:token|api[_-]key)\s+|bearer\s+)[^\s&;"']{8,}`)
	// imageDigest matches a container image, whose NAME:TAG@ looks like USER:PASSWORD@.
	imageDigest = lazyregexp.New(`^\S+@sha256:[0-9a-f]+$`)
)

// telling returns the part of a name that says whether its value is secret.
func telling(name string) string {
	return harmlessWord.ReplaceAllString(strings.ToUpper(name), "")
}

// isPassword reports whether the result of telling certainly names a password. PASS may be a setting, as in PASS=forward,
// so a retry must not take another value for it.
func isPassword(words string) bool { return words != "PASS" && passwordName.MatchString(words) }

func hasEmbeddedSecret(value string) bool {
	return strings.ContainsAny(value, ":=@ ") && embeddedSecret.MatchString(value) && !imageDigest.MatchString(value)
}

// isSecret reports whether the value of a variable must leave the disk when its job no longer waits.
func isSecret(name, value string) bool {
	setting := strings.ToUpper(name) + "=" + value
	switch words := telling(name); {
	case IsOwnVariable(name), strings.HasPrefix(words, "OS_"), knownToken.MatchString(value), hasEmbeddedSecret(value):
		return true
	case switchValue.MatchString(value), pathSetting.MatchString(setting):
		return false
	case passwordName.MatchString(words):
		return true
	case shortNumber.MatchString(value), tokenCount.MatchString(setting):
		return false
	default:
		return credentialName.MatchString(words) || doubtfulName.MatchString(words)
	}
}

// IsOwnVariable reports whether a variable is a setting of treenode, as opposed to one of the job.
func IsOwnVariable(name string) bool {
	return strings.HasPrefix(name, envPrefix) && !strings.HasPrefix(name, envPrefix+"EACH_")
}

// IsCredential reports whether a value is nothing but a password, a token or a key. Replacing such a value renews a job's
// access, whereas replacing another secret, such as the URL of a database, may change its work.
func IsCredential(name, value string) bool {
	words := telling(name)
	return isSecret(name, value) && !hasEmbeddedSecret(value) &&
		(isPassword(words) || knownToken.MatchString(value) || (credentialName.MatchString(words) && canBeToken(value)))
}

// canBeToken tells a token from a setting with a similar name, such as the word that a model learns in TRIGGER_TOKEN.
func canBeToken(value string) bool {
	isLong := len(value) >= 32 || (len(value) >= 16 && strings.ContainsAny(value, "0123456789"))
	return isLong && randomToken.MatchString(value)
}

// keptChecksum returns what an ended order keeps of a secret value. 16 bits are of no help in finding a random key. They would
// help in guessing a password, so a password has no checksum.
func keptChecksum(name, value string) string {
	if isPassword(telling(name)) {
		return ""
	}
	return checksum(name, value)
}

// checksum ignores the secrets within a value, so it is the same for two URLs that differ only in their passwords.
func checksum(name, value string) string {
	rest := embeddedSecret.ReplaceAllString(value, "$1$2$3$4$5")
	return fmt.Sprintf("%.2x", sha256.Sum256([]byte(name+"="+rest)))
}
