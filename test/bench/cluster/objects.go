// The few fields that nodes read of objects in JSON or protobuf, and the protobuf that they write.
package main

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strconv"
	"time"
)

const (
	protobufType  = "application/vnd.kubernetes.protobuf"
	protobufMagic = "k8s\x00"
)

// Field numbers of runtime.Unknown, of any object or list, of ObjectMeta and of ListMeta.
const (
	rawField                                                         = 2
	metadataField, itemsField                                        = 1, 2
	nameField, namespaceField, uidField, versionField, deletionField = 1, 3, 5, 6, 9
	listVersionField                                                 = 2
)

// fields returns the strings and messages in a message, which may be cut off.
func fields(message []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for {
			tag, tagSize := binary.Uvarint(message)
			value, valueSize := binary.Uvarint(message[max(tagSize, 0):])
			if tagSize <= 0 || valueSize <= 0 {
				return
			}
			if message = message[tagSize+valueSize:]; tag&7 != 2 {
				continue
			}
			length := min(int(value), len(message))
			if !yield(int(tag>>3), message[:length]) {
				return
			}
			message = message[length:]
		}
	}
}

// field returns the field at that path of numbers, or nil.
func field(message []byte, path ...int) []byte {
	if len(path) == 0 {
		return message
	}
	for number, value := range fields(message) {
		if number == path[0] {
			return field(value, path[1:]...)
		}
	}
	return nil
}

// unwrap returns the message of an object or a list, and whether it is in protobuf.
func unwrap(text []byte) ([]byte, bool) {
	if envelope, isProtobuf := bytes.CutPrefix(text, []byte(protobufMagic)); isProtobuf {
		return field(envelope, rawField), true
	}
	return nil, false
}

func versionAt(text []byte, number int) string {
	if message, isProtobuf := unwrap(text); isProtobuf {
		return string(field(message, metadataField, number))
	}
	return firstValue(text, "resourceVersion")
}

func versionOf(object []byte) string   { return versionAt(object, versionField) }
func listVersionOf(list []byte) string { return versionAt(list, listVersionField) }

func isBeingDeleted(object []byte) bool {
	if message, isProtobuf := unwrap(object); isProtobuf {
		return field(message, metadataField, deletionField) != nil
	}
	return bytes.Contains(object, []byte(`"deletionTimestamp"`))
}

func metadataIn(message []byte) metadata {
	text := func(number int) string { return string(field(message, metadataField, number)) }
	return metadata{Name: text(nameField), Namespace: text(namespaceField), UID: text(uidField), DeletionTimestamp: text(deletionField)}
}

func metadataOf(text []byte) metadata {
	if message, isProtobuf := unwrap(text); isProtobuf {
		return metadataIn(message)
	}
	return decode[object](text).Metadata
}

func itemsOf(list []byte) (items []metadata) {
	message, isProtobuf := unwrap(list)
	if !isProtobuf {
		for _, item := range decode[struct{ Items []object }](list).Items {
			items = append(items, item.Metadata)
		}
	}
	for number, item := range fields(message) {
		if number == itemsField {
			items = append(items, metadataIn(item))
		}
	}
	return items
}

// protobufEvents returns a receiver of a watch in protobuf. Each WatchEvent follows its length.
func protobufEvents(onEvent func(kind string, object []byte)) func([]byte) {
	var partial []byte
	return func(data []byte) {
		if len(partial) > 0 {
			data = append(partial, data...)
		}
		for len(data) >= 4 && len(data)-4 >= int(binary.BigEndian.Uint32(data)) {
			end := 4 + binary.BigEndian.Uint32(data)
			onEvent(string(field(data[4:end], 1)), field(data[4:end], 2, 1))
			data = data[end:]
		}
		partial = append(partial[:0], data...)
	}
}

// encodeProtobuf encodes a message whose keys are field numbers. The string "{now}" is a Time or a MicroTime.
func encodeProtobuf(message map[string]any, fill func(string) string) (encoded []byte) {
	for key, value := range message {
		tag := uint64(must(strconv.Atoi(key))) << 3
		if value == "{now}" {
			value = map[string]any{"1": float64(time.Now().Unix()), "2": float64(time.Now().Nanosecond())}
		}
		var content []byte
		switch value := value.(type) {
		case float64:
			encoded = binary.AppendUvarint(binary.AppendUvarint(encoded, tag), uint64(value))
			continue
		case string:
			content = []byte(fill(value))
		default:
			content = encodeProtobuf(value.(map[string]any), fill)
		}
		encoded = append(binary.AppendUvarint(binary.AppendUvarint(encoded, tag|2), uint64(len(content))), content...)
	}
	return encoded
}
