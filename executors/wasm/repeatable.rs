//! Wraps the calls of WASI whose answers would differ from worker to worker: the order of a folder, the times and
//! numbers of files, and the time that a sleep takes.

use wasmtime::{AsContextMut, Caller, Extern, Linker, Result, bail};
use wasmtime_wasi::p1::types::{
    Dirent, Error, Filestat, Filetype, Subclockflags, Subscription, SubscriptionU,
};
use wasmtime_wasi::p1::wasi_snapshot_preview1::WasiSnapshotPreview1;
use wasmtime_wasi::runtime::in_tokio;
use wiggle::{GuestMemory, GuestPtr};

use crate::guest::Guest;

const WASI: &str = "wasi_snapshot_preview1";
/// What comes before the name in an entry of a folder.
const DIRENT_BYTES: usize = 24;
const LISTING_BYTES_FIRST: u32 = 1 << 20;

/// An error is a number for the guest, or a trap.
type Answer<T = ()> = Result<T, Error>;

pub(crate) fn add_to_linker(linker: &mut Linker<Guest>) -> Result<()> {
    linker.allow_shadowing(true);
    linker.func_wrap(WASI, "fd_filestat_get", fd_filestat_get)?;
    linker.func_wrap(WASI, "path_filestat_get", path_filestat_get)?;
    linker.func_wrap(WASI, "fd_readdir", fd_readdir)?;
    linker.func_wrap(WASI, "poll_oneoff", poll_oneoff)?;
    Ok(())
}

fn answer(
    mut caller: Caller<Guest>,
    call: impl AsyncFnOnce(&mut Guest, &mut GuestMemory<'_>) -> Answer,
) -> Result<i32> {
    let Some(Extern::Memory(memory)) = caller.get_export("memory") else {
        bail!("it exports no memory");
    };
    let fuel = caller.as_context_mut().hostcall_fuel();
    let (memory, guest) = memory.data_and_store_mut(&mut caller);
    guest.wasi.set_hostcall_fuel(fuel);
    match in_tokio(call(guest, &mut GuestMemory::Unshared(memory))) {
        Ok(()) => Ok(0),
        Err(error) => Ok(error.downcast()? as i32),
    }
}

fn fd_filestat_get(caller: Caller<Guest>, fd: u32, out: u32) -> Result<i32> {
    answer(caller, async |guest, memory| {
        let stat = guest.wasi.fd_filestat_get(memory, fd.into()).await?;
        Ok(memory.write(GuestPtr::new(out), neutral(guest, stat))?)
    })
}

fn path_filestat_get(
    caller: Caller<Guest>,
    fd: u32,
    flags: i32,
    path: u32,
    len: u32,
    out: u32,
) -> Result<i32> {
    answer(caller, async |guest, memory| {
        let path = GuestPtr::new((path, len));
        let stat = guest.wasi.path_filestat_get(memory, fd.into(), flags.try_into()?, path).await?;
        Ok(memory.write(GuestPtr::new(out), neutral(guest, stat))?)
    })
}

fn neutral(guest: &mut Guest, stat: Filestat) -> Filestat {
    let size = if stat.filetype == Filetype::Directory { 0 } else { stat.size };
    Filestat { ino: guest.inode(stat.ino), size, nlink: 1, atim: 0, mtim: 0, ctim: 0, ..stat }
}

fn fd_readdir(
    caller: Caller<Guest>,
    fd: u32,
    buffer: u32,
    len: u32,
    cookie: u64,
    out: u32,
) -> Result<i32> {
    answer(caller, async |guest, memory| {
        let listing = list(guest, fd).await?;
        let mut entries = split(&listing)?;
        entries.sort_by_key(|(_, name)| *name);
        let mut bytes = Vec::new();
        for ((entry, name), next) in entries.iter().zip(1u64..).skip(cookie.try_into()?) {
            bytes.extend(next.to_le_bytes());
            bytes.extend(guest.inode(entry.d_ino).to_le_bytes());
            bytes.extend(entry.d_namlen.to_le_bytes());
            bytes.extend((entry.d_type as u32).to_le_bytes());
            bytes.extend(*name);
        }
        // A full buffer, with its last entry cut, is how WASI says that there is more.
        bytes.truncate(len.try_into()?);
        let used = u32::try_from(bytes.len())?;
        memory.copy_from_slice(&bytes, GuestPtr::new((buffer, used)))?;
        Ok(memory.write(GuestPtr::new(out), used)?)
    })
}

/// All of a folder, as WASI would write it into a guest's memory.
async fn list(guest: &mut Guest, fd: u32) -> Answer<Vec<u8>> {
    let mut len = LISTING_BYTES_FIRST;
    loop {
        let mut listing = vec![0; len.try_into()?];
        let memory = &mut GuestMemory::Unshared(&mut listing);
        let used = guest.wasi.fd_readdir(memory, fd.into(), GuestPtr::new(0), len, 0).await?;
        if used < len {
            listing.truncate(used.try_into()?);
            return Ok(listing);
        }
        len = u32::try_from(u64::from(len) * 4)?;
    }
}

fn split(mut listing: &[u8]) -> Answer<Vec<(Dirent, &[u8])>> {
    #[repr(align(8))]
    struct Aligned([u8; DIRENT_BYTES]);

    let mut entries = Vec::new();
    while let Some((head, rest)) = listing.split_first_chunk() {
        let entry: Dirent = GuestMemory::Unshared(&mut Aligned(*head).0).read(GuestPtr::new(0))?;
        let (name, rest) = rest.split_at(entry.d_namlen.try_into()?);
        entries.push((entry, name));
        listing = rest;
    }
    Ok(entries)
}

/// Moves the clock by the length of a sleep, or the guest would find that it woke too early and sleep again.
fn poll_oneoff(
    caller: Caller<Guest>,
    wishes: u32,
    events: u32,
    count: u32,
    out: u32,
) -> Result<i32> {
    answer(caller, async |guest, memory| {
        let wishes = GuestPtr::<Subscription>::new(wishes);
        let only = (count == 1).then(|| memory.read(wishes)).transpose()?;
        let ready = guest.wasi.poll_oneoff(memory, wishes, GuestPtr::new(events), count).await?;
        if let Some(Subscription { u: SubscriptionU::Clock(sleep), .. }) = only {
            let is_absolute = sleep.flags.contains(Subclockflags::SUBSCRIPTION_CLOCK_ABSTIME);
            let start = if is_absolute { guest.clock.advance(0) } else { 0 };
            guest.clock.advance(sleep.timeout.saturating_sub(start));
        }
        Ok(memory.write(GuestPtr::new(out), ready)?)
    })
}
