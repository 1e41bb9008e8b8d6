// A link to another network namespace, which can lose all packets in that direction.
import { execFileSync } from "node:child_process";
import { lines } from "../kit/relay.mjs";

export const NAMESPACE = "hooks-packet-loss";
export const REMOTE_ADDRESS = "10.213.77.2";
const LOCAL_ADDRESS = "10.213.77.1";
const DEVICE = "hooks-loss";
/** No device has this hardware address, so frames for it vanish without an error. */
const NOBODY = "02:00:00:00:00:01";

const ip = (command) => execFileSync("ip", command.split(" "), { stdio: "pipe" });

function remove() {
  for (const command of [`link delete ${DEVICE}`, `netns delete ${NAMESPACE}`]) {
    try {
      ip(command);
    } catch {
      // It does not exist.
    }
  }
}

export function connect() {
  remove();
  process.on("exit", remove);

  ip(`netns add ${NAMESPACE}`);
  ip(`link add ${DEVICE} type veth peer name remote netns ${NAMESPACE}`);
  ip(`address add ${LOCAL_ADDRESS}/30 dev ${DEVICE}`);
  ip(`link set ${DEVICE} up`);
  ip(`-netns ${NAMESPACE} address add ${REMOTE_ADDRESS}/30 dev remote`);
  ip(`-netns ${NAMESPACE} link set remote up`);
}

export const dropPackets = () =>
  ip(`neighbour replace ${REMOTE_ADDRESS} dev ${DEVICE} lladdr ${NOBODY} nud permanent`);
export const passPackets = () => ip(`neighbour delete ${REMOTE_ADDRESS} dev ${DEVICE}`);

/** Counts the connections on which the kernel still tries to deliver a request. */
export function unacknowledgedRequests() {
  const sockets = execFileSync("ss", ["--no-header", "--tcp", "--numeric", "dst", REMOTE_ADDRESS]);
  const sendQueues = lines(sockets.toString()).map((line) => Number(line.split(/\s+/)[2]));
  // Opening and closing a connection each count as one byte.
  return sendQueues.filter((bytes) => bytes > 1).length;
}
