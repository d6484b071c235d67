package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/scheme"
)

const samplesFile = schemaDir + "protobuf/testdata/every_field.gz"

// writeProtobufTables rewrites the messages and the sample of each kind that has a sample, and of the added kinds.
// Kinds that client-go does not know stay as they are.
func writeProtobufTables(added []string) {
	const fieldsFile = schemaDir + "protobuf/fields.txt"
	messages, samples := readTable(fieldsFile), readSamples()
	for _, name := range added {
		samples[name] = nil
	}
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	for _, name := range sortedKeys(samples) {
		kind, sample := schema.FromAPIVersionAndKind(path.Dir(name), path.Base(name)), samples[name]
		if sample == nil || scheme.Scheme.Recognizes(kind) {
			object := must(scheme.Scheme.New(kind))
			(&walker{messages: messages.entries}).fill(reflect.ValueOf(object), "", 0)
			object.GetObjectKind().SetGroupVersionKind(kind)
			sample = must(runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), object))
		}
		must(writer.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(sample))), sample...)))
	}
	check(writer.Close())
	check(os.WriteFile(samplesFile, packed.Bytes(), 0o644))
	messages.write(fieldsFile)
}

func readSamples() map[string][]byte {
	samples := map[string][]byte{}
	rest := must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(samplesFile)))))))
	for len(rest) > 0 {
		end := 4 + binary.BigEndian.Uint32(rest)
		var envelope runtime.Unknown
		check(envelope.Unmarshal(bytes.TrimPrefix(rest[4:end], []byte("k8s\x00"))))
		samples[envelope.APIVersion+"/"+envelope.Kind], rest = rest[4:end], rest[end:]
	}
	return samples
}

// walker sets every field of an object, and records each message on the way.
type walker struct {
	messages map[string]string
	parents  []reflect.Type
}

// fill sets the field with this JSON name and protobuf number, and returns its type as fields.txt writes it.
func (w *walker) fill(value reflect.Value, name string, number int) string {
	if special := fillSpecial(value, name); special != "" {
		return special
	}
	switch value.Kind() {
	case reflect.Pointer:
		if value.IsNil() {
			value.Set(reflect.New(value.Type().Elem()))
		}
		return w.fill(value.Elem(), name, number)
	case reflect.String:
		value.SetString(name)
		return "string"
	case reflect.Bool:
		value.SetBool(true)
		return "bool"
	case reflect.Int32, reflect.Int64:
		value.SetInt(int64(number))
		return "int"
	case reflect.Slice:
		if element := value.Type().Elem(); slices.Contains(w.parents, element) {
			return "[]@" + messageName(element)
		}
		value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		element := w.fill(value.Index(0), name, number)
		if _, isMessage := value.Type().MethodByName("Marshal"); isMessage {
			message := messageName(value.Type())
			w.messages[message] = message + " items\n 1 items []" + element + "\n"
			return "@" + message
		}
		return "[]" + element
	case reflect.Map:
		element := reflect.New(value.Type().Elem()).Elem()
		written := w.fill(element, name, number)
		value.Set(reflect.MakeMap(value.Type()))
		value.SetMapIndex(reflect.ValueOf("key").Convert(value.Type().Key()), element)
		return "{}" + written
	default:
		return "@" + w.fillStruct(value)
	}
}

var tagNumber = regexp.MustCompile(`,(\d+)`)

func (w *walker) fillStruct(value reflect.Value) string {
	inner, rows := walker{w.messages, append(w.parents, value.Type())}, map[int]string{}
	for field, member := range value.Fields() {
		tag := tagNumber.FindStringSubmatch(field.Tag.Get("protobuf"))
		if tag == nil {
			continue
		}
		number := must(strconv.Atoi(tag[1]))
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		flags := ""
		if field.Type.Kind() == reflect.Pointer {
			flags = "*"
		}
		if name == "" {
			name, flags = strings.ToLower(field.Name[:1])+field.Name[1:], flags+">"
		} else if !strings.Contains(options, "omit") {
			flags += "!"
		}
		rows[number] = strings.TrimSpace(fmt.Sprintln(number, name, inner.fill(member, name, number), flags))
	}
	name := messageName(value.Type())
	w.messages[name] = name + "\n"
	for _, number := range slices.Sorted(maps.Keys(rows)) {
		w.messages[name] += " " + rows[number] + "\n"
	}
	return name
}

// fillSpecial handles the types whose JSON is not that of their fields.
func fillSpecial(value reflect.Value, name string) string {
	if !value.CanAddr() {
		return ""
	}
	moment, raw := time.Date(2026, 1, 2, 3, 4, 5, 678901000, time.UTC), fmt.Appendf(nil, `{"raw":%q}`, name)
	switch target := value.Addr().Interface().(type) {
	case *[]byte:
		*target = []byte(name)
		return "bytes"
	case *runtime.RawExtension, *meta.FieldsV1:
		check(json.Unmarshal(raw, target))
		return "Raw"
	case *meta.Time:
		target.Time = moment.Truncate(time.Second)
	case *meta.MicroTime:
		target.Time = moment
	case *resource.Quantity:
		*target = resource.MustParse("7")
	case *intstr.IntOrString:
		*target = intstr.FromString(name)
	default:
		return ""
	}
	return value.Type().Name()
}

// messageName is `core.v1.Pod` for `k8s.io/api/core/v1.Pod`.
func messageName(t reflect.Type) string {
	return path.Base(path.Dir(t.PkgPath())) + "." + path.Base(t.PkgPath()) + "." + t.Name()
}
