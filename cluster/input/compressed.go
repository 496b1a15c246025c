package input

import "bytes"

// CompressedBy returns the command that decompresses text, judging by its magic
// number. It returns "" if text is not compressed.
func CompressedBy(text []byte) string {
	for magic, tool := range map[string]string{
		"\x1f\x8b": "gunzip", "\x28\xb5\x2f\xfd": "unzstd", "\xfd7zXZ": "unxz", "PK\x03\x04": "unzip", "\x04\x22\x4d\x18": "unlz4", "7z\xbc\xaf": "7z",
	} {
		if bytes.HasPrefix(text, []byte(magic)) {
			return tool
		}
	}
	if len(text) > 10 && string(text[:3]) == "BZh" && string(text[4:10]) == "1AY&SY" { // check more than "BZh", with which a password could start
		return "bunzip2"
	}
	return ""
}

// isWorkbook reports whether content is an Excel or OpenDocument spreadsheet, or another file in
// the container format of older Office versions.
func isWorkbook(content []byte) bool {
	if bytes.HasPrefix(content, []byte("PK\x03\x04")) {
		return bytes.Contains(content, []byte("xl/workbook.")) || bytes.Contains(content, []byte("opendocument.spreadsheet"))
	}
	return bytes.HasPrefix(content, []byte("\xd0\xcf\x11\xe0"))
}
