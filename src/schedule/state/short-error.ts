export { shortError } from '../../runtime/short-error.js';
