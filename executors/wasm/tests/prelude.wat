;; What every module of the tests has. Descriptors 3, 4 and 5 are /inputs, /output and /scratch.
(import "wasi_snapshot_preview1" "args_get" (func $args (param i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "clock_time_get" (func $time (param i32 i64 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_filestat_get" (func $fstat (param i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_read" (func $fd_read (param i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_readdir" (func $list (param i32 i32 i32 i64 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_write" (func $fd_write (param i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_filestat_get" (func $stat (param i32 i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_open" (func $path_open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
(import "wasi_snapshot_preview1" "random_get" (func $random (param i32 i32) (result i32)))

(memory (export "memory") 1)
(table 1 funcref)
;; At 0 is a vector that points to the buffer at 1024; results go to 8. The names "a" and "../../cache" follow.
(data (i32.const 0) "\00\04")
(data (i32.const 16) "a../../cache")

;; Exits with the error's number, if there is one.
(func $must (param $errno i32)
  (if (local.get $errno) (then (call $exit (local.get $errno)))))

(func $open (param $folder i32) (param $name i32) (param $len i32) (param $create i32) (result i32)
  (call $must (call $path_open (local.get $folder) (i32.const 1) (local.get $name) (local.get $len) (local.get $create)
    (select (i64.const 64) (i64.const 2) (local.get $create)) (i64.const 0) (i32.const 0) (i32.const 8)))
  (i32.load (i32.const 8)))

(func $create_a (param $folder i32) (result i32)
  (call $open (local.get $folder) (i32.const 16) (i32.const 1) (i32.const 1)))

(func $read_a (result i32)
  (i32.store (i32.const 4) (i32.const 1024))
  (call $must (call $fd_read (call $open (i32.const 3) (i32.const 16) (i32.const 1) (i32.const 0))
    (i32.const 0) (i32.const 1) (i32.const 8)))
  (i32.load (i32.const 8)))

(func $write (param $fd i32) (param $len i32)
  (i32.store (i32.const 4) (local.get $len))
  (call $must (call $fd_write (local.get $fd) (i32.const 0) (i32.const 1) (i32.const 8))))

(func $sleep (param $ns i64)
  (i32.store (i32.const 80) (i32.const 1))
  (i64.store (i32.const 88) (local.get $ns))
  (call $must (call $poll (i32.const 64) (i32.const 128) (i32.const 1) (i32.const 8))))
